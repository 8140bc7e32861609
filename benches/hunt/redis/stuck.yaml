# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with redis-server-8.8.0 chaos run benches/hunt/redis/stuck.yaml --exact --until-fail
#
about: after one failed sync, the server refuses writes for ever
target:
  run: sh benches/hunt/redis/node.sh --appendfsync everysec --auto-aof-rewrite-percentage 0
  client: python3 -m benches.hunt.redis.client
  version: valkey-server --version 2> /dev/null || redis-server --version
nodes: 1
clients: 2
keys: 4
rate: 2/s
duration: 10s
timeouts: { attempt: 3s, operation: 3s }
recovery: 1m
swarm: false
faults:
  - disk: { kinds: [broken], every: 3s, lasts: 1s }
expect: recovery
