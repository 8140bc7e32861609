# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with consul-1.7.3 chaos run benches/hunt/consul/consistent.yaml -n 100
#
about: consistent reads of Consul under kills, pauses, partitions and wrong clocks
target:
  run: sh benches/hunt/consul/node.sh
  client: { http: { get: 'GET /v1/kv/${key}?raw&consistent', put: 'PUT /v1/kv/${key}' } }
  version: consul version
  leader: entering leader state
  patience: 30s
nodes: 3
clients: 6
rate: 60/s
duration: 15s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
faults:
  - kill: { every: 6s }
  - pause: { victims: [leader], every: 4s, lasts: 3s }
  - partition: { every: 5s, lasts: 3s }
  - slow-link: { every: 2s, lasts: 2s }
  - clock: { every: 4s }
