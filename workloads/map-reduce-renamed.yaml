# yaml-language-server: $schema=../docs/workload.schema.json
#
# The fix for the bug in map-reduce-partial.yaml: a worker writes a private file, and renames it when it is
# complete.
#
about: output files appear at once, because workers rename them
target: map-reduce
nodes: 4
clients: 4
rate: 50/s
duration: 1500ms
keys: 1

swarm: false
faults:
  - kill: { victims: [one], every: 500ms, lasts: 200ms }

recovery: 3s
checks: [exactly-once, no-crash, recovery]
