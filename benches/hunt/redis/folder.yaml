# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with redis-server-7.0.0 chaos run benches/hunt/redis/folder.yaml --until-fail
#
# Redis 7.0.4 passes.
about: a rewrite creates a new log without an fsync of its directory, so a power cut may lose the file
target:
  run: sh benches/hunt/redis/node.sh
  client: redis
  version: redis-server --version
nodes: 1
clients: 2
keys: 4
rate: 100/s
duration: 3s
swarm: false
faults:
  - power-cut: { every: 1s, lasts: 50ms }
expect: no-crash
