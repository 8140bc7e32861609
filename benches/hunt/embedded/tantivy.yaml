# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with tantivy-0.27.0 chaos run benches/hunt/embedded/tantivy.yaml -n 100
#
about: commits of Tantivy while power and disks fail
target:
  run: python3 -m benches.hunt.embedded.node tantivy
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
clients: 2
keys: 20
rate: 15/s
duration: 6s
recovery: 10s
swarm: false
faults:
  - power-cut: { every: 2s, lasts: 50ms }
  - kill: { every: 5s, lasts: 50ms }
  - disk: { kinds: [slow, full, broken], every: 400ms, lasts: 100ms }
