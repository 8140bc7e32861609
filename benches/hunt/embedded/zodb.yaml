# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with zodb-6.4 chaos run benches/hunt/embedded/zodb.yaml -n 20
#
about: ZODB while power and disks fail
target:
  run: python3 -m benches.hunt.embedded.node zodb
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
  - disk: { kinds: [slow, full], every: 400ms, lasts: 100ms }
