# yaml-language-server: $schema=../docs/workload.schema.json
#
# Workers write directly to the output files. A client that reads one too early sees a part of it. The fix is in
# map-reduce-renamed.yaml.
#
#     chaos run workloads/map-reduce-partial.yaml -n 100 --fail-fast
#
about: a client reads an output file while a worker still writes it
target: { name: map-reduce, mutant: mr-partial-output }
nodes: 4
clients: 4
rate: 50/s
duration: 1500ms
keys: 1

swarm: false
faults:
  - kill: { victims: [one], every: 500ms, lasts: 200ms }

recovery: 3s
checks: [exactly-once]
expect: exactly-once
