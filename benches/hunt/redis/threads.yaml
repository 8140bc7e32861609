# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with redis-server-8.8.0 chaos run benches/hunt/redis/threads.yaml --until-fail
#
about: threads send the answers of a server with `appendfsync always`
target:
  run: sh benches/hunt/redis/node.sh --io-threads 2
  client: redis
  version: valkey-server --version 2> /dev/null || redis-server --version
nodes: 1
clients: 40
keys: 40
operations: { get: 50, put: 50 }
rate: 1000/s
duration: 2s
recovery: 10s
swarm: false
faults:
  - power-cut: { every: 400ms, lasts: 20ms }
  - disk: { kinds: [slow], sync: 30ms, every: 200ms, lasts: 1s }
