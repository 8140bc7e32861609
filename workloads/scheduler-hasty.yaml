# yaml-language-server: $schema=../docs/workload.schema.json
#
# A new master that starts tasks at once. It does not know yet what agents run whose reports are late, so it gives their tasks to
# others: a task runs twice when the master and the link to an agent fail together.
#
#     chaos run workloads/scheduler-hasty.yaml -n 100 --fail-fast
#
about: a new master that does not wait for the agents starts tasks twice
target: { name: scheduler, options: { wait: false } }
nodes: 6
clients: 5
rate: 60/s
duration: 4s
keys: 40
faults:
  - kill: { victims: [leader], every: 800ms, lasts: 500ms }
  - partition: { shapes: [one], every: 500ms, lasts: 150ms }
recovery: 5s
expect: lease-exclusive
