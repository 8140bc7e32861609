# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with consul-1.7.3 chaos run benches/hunt/consul/disks.yaml -n 100
#
about: Consul while power and disks fail
target:
  run: sh benches/hunt/consul/node.sh
  client: { http: { get: 'GET /v1/kv/${key}?raw&consistent', put: 'PUT /v1/kv/${key}' } }
  version: consul version
  leader: entering leader state
  patience: 30s
nodes: 3
clients: 6
rate: 30/s
duration: 10s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
swarm: false
faults:
  - power-cut: { every: 5s }
  - disk: { kinds: [full, broken], victims: [one, majority, all], every: 2s }
