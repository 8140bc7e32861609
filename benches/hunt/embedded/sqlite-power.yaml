# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with apsw-3.55.0.0 chaos run benches/hunt/embedded/sqlite-power.yaml -n 200
#
about: SQLite with synchronous=FULL under power loss
target:
  run: python3 -m benches.hunt.embedded.node sqlite
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
clients: 2
keys: 20
rate: 50/s
duration: 3s
recovery: 10s
swarm: false
faults:
  - power-cut: { every: 1s, lasts: 50ms }
