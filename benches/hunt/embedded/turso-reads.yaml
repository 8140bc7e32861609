# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with pyturso-0.8.4 chaos run benches/hunt/embedded/turso-reads.yaml -n 100
#
about: Turso under read errors, also while it recovers from a kill
target:
  run: python3 -m benches.hunt.embedded.node turso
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
