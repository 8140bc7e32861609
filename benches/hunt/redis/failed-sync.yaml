# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with redis-server-8.8.0 chaos run benches/hunt/redis/failed-sync.yaml --until-fail
#
about: WAITAOF confirms a write whose sync failed
target:
  run: sh benches/hunt/redis/node.sh --appendfsync everysec --auto-aof-rewrite-percentage 0
  client: python3 -m benches.hunt.redis.client waitaof
  version: valkey-server --version 2> /dev/null || redis-server --version
nodes: 1
clients: 2
keys: 4
rate: 20/s
duration: 10s
timeouts: { attempt: 3s, operation: 3s }
recovery: 20s
swarm: false
faults:
  - power-cut: { every: 3s, lasts: 50ms }
  - disk: { kinds: [broken], every: 3s, lasts: 1s }
checks: [linearizable]
expect: linearizable
