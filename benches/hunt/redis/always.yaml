# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with redis-server-8.8.0 chaos run benches/hunt/redis/always.yaml -n 100
#
about: a log with `appendfsync always` is rewritten while power and disks fail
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
faults:
  - power-cut: { every: 700ms, lasts: 50ms }
  - kill: { every: 1500ms, lasts: 50ms }
  - disk: { kinds: [slow, full, broken], every: 700ms }
