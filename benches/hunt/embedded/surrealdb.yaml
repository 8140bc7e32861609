# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with surrealdb-2.0.0 chaos run benches/hunt/embedded/surrealdb.yaml -n 100
#
about: SurrealDB with SurrealKV while power and disks fail
target:
  run: SURREAL_SYNC_DATA=true python3 -m benches.hunt.embedded.node surrealdb
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
clients: 2
keys: 20
rate: 50/s
duration: 6s
recovery: 10s
swarm: false
faults:
  - power-cut: { every: 2s, lasts: 50ms }
  - kill: { every: 5s, lasts: 50ms }
  - disk: { kinds: [slow, full, broken], every: 400ms, lasts: 100ms }
