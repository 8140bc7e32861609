# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with postgresql-18.6 chaos run benches/hunt/postgres/restarts.yaml -n 100 --exact
#
about: serializable transactions under fast shutdowns, connection resets and read errors
target: postgres
nodes: 1
operations: { txn: 100 }
keys: 20
duration: 4s
recovery: 20s
checks: [serializable, no-crash, recovery]
swarm: false
faults:
  - terminate: { signal: SIGINT, every: 1500ms }
  - reset: { every: 1s }
  - clock: { kinds: [back], jump: 5s }
  - disk: { kinds: [unreadable], every: 500ms, lasts: 50ms }
