# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with pyturso-0.8.4 chaos run benches/hunt/embedded/turso-power.yaml -n 100
#
about: Turso with synchronous=FULL under power loss
target:
  run: python3 -m benches.hunt.embedded.node turso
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
