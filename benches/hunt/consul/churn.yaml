# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with consul-1.7.3 chaos run benches/hunt/consul/churn.yaml -n 100 --exact
#
about: consistent reads of Consul under the default search, which is mostly churn
target:
  run: sh benches/hunt/consul/node.sh
  client: { http: { get: 'GET /v1/kv/${key}?raw&consistent', put: 'PUT /v1/kv/${key}' } }
  version: consul version
  leader: entering leader state
  patience: 30s
nodes: 3
timeouts: { attempt: 1s, operation: 2s }
