# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with lmdb-3.0.0 chaos run benches/hunt/embedded/lmdb-reads.yaml -n 100
#
about: LMDB under read errors, also while it recovers from a kill
target:
  run: python3 -m benches.hunt.embedded.node lmdb
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
clients: 2
keys: 20
rate: 30/s
duration: 6s
recovery: 10s
swarm: false
faults:
  - kill: { every: 1500ms, lasts: 20ms }
  - disk: { kinds: [unreadable], every: 60ms, lasts: 15ms }
