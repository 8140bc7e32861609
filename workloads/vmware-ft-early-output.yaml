# yaml-language-server: $schema=../docs/workload.schema.json
#
# The primary responds to its clients before the backup has the log. If it fails now, the backup continues from an earlier
# state: the world has seen what the machine no longer knows. The fix is the output rule: see vmware-ft.yaml.
#
#     chaos run workloads/vmware-ft-early-output.yaml -n 100 --fail-fast
#
about: the primary responds too early, and the machine forgets what clients have seen
target: { name: vmware-ft, mutant: ft-output-before-ack }
nodes: 3
clients: 5
rate: 100/s
duration: 2s

swarm: false
faults:
  - kill: { victims: [leader], every: 500ms, lasts: 300ms }
  - partition: { shapes: [leader], every: 500ms, lasts: 300ms }

checks: [one-machine]
expect: one-machine
