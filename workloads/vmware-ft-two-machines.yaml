# yaml-language-server: $schema=../docs/workload.schema.json
#
# The hosts lose contact, and each believes that the other one has failed. Without a test-and-set on the shared
# storage, both go live: clients talk to two machines. The fix is in vmware-ft.yaml.
#
#     chaos run workloads/vmware-ft-two-machines.yaml -n 20 --fail-fast
#
about: both hosts go live after a partition, and clients see two machines
target: { name: vmware-ft, mutant: ft-no-test-and-set }
nodes: 3
clients: 5
rate: 100/s
duration: 2s

swarm: false
faults:
  - partition: { shapes: [leader], every: 500ms, lasts: 300ms }

checks: [one-machine]
expect: one-machine
