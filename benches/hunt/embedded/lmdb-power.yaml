# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with lmdb-3.0.0 chaos run benches/hunt/embedded/lmdb-power.yaml -n 200
#
about: LMDB under power loss
target:
  run: python3 -m benches.hunt.embedded.node lmdb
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
