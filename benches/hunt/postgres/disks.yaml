# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with postgresql-18.6 chaos run benches/hunt/postgres/disks.yaml -n 100
#
about: serializable transactions while power and disks fail
target: postgres
nodes: 1
operations: { txn: 100 }
keys: 20
duration: 4s
recovery: 20s
checks: [serializable, no-crash, recovery]
faults:
  - power-cut: { every: 1500ms }
  - disk: { kinds: [slow, full, broken], every: 1s }
  - clock: {}
