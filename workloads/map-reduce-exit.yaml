# yaml-language-server: $schema=../docs/workload.schema.json
#
# Workers leave when there is no task for them. Then the last one dies with its task, and the job never ends. The
# fix is in map-reduce-stay.yaml.
#
#     chaos run workloads/map-reduce-exit.yaml --until-fail
#
about: workers leave too early, and a task that was lost never runs again
target: { name: map-reduce, mutant: mr-early-exit, options: { timeout: 1s, backup: 1s } }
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
checks: [recovery]
expect: recovery
