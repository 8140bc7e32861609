# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with consul-1.7.3 chaos run benches/hunt/consul/restarts.yaml -n 100 --exact
#
about: Consul under rolling restarts, connection resets and narrow links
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
swarm: false
faults:
  - terminate: { rolling: true, every: 4s }
  - reset: { every: 2s }
  - links: { bandwidth: 100kB/s, every: 4s, lasts: 1s }
