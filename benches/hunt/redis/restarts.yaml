# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with redis-server-8.8.0 chaos run benches/hunt/redis/restarts.yaml -n 100 --exact
#
about: a log with `appendfsync always` under graceful shutdowns, connection resets and read errors
target:
  run: sh benches/hunt/redis/node.sh
  client: redis
  version: valkey-server --version 2> /dev/null || redis-server --version
nodes: 1
clients: 8
keys: 8
rate: 300/s
duration: 3s
operations: { get: 40, put: 20, append: 40 }
swarm: false
faults:
  - terminate: { every: 400ms, lasts: 20ms }
  - reset: { every: 1s }
  - command: { run: 'redis-cli -h $CHAOS_IP -p $CHAOS_PORT bgrewriteaof', every: 1s }
  - disk: { kinds: [unreadable], every: 60ms, lasts: 15ms }
