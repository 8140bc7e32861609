# yaml-language-server: $schema=../docs/workload.schema.json
#
# The fix for the bug in map-reduce-exit.yaml: workers stay until all jobs are done.
#
about: workers stay until all is done, and repeat the tasks of those that died
target: { name: map-reduce, options: { timeout: 1s, backup: 1s } }
nodes: 3
clients: 2
rate: 20/s
duration: 1s
keys: 2
operations: { submit: 1 }

swarm: false
faults:
  - kill: { victims: [one], every: 100ms, lasts: 50ms }

recovery: 5s
checks: [exactly-once, no-crash, recovery]
