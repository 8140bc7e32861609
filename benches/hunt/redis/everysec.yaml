# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with valkey-server-9.1.0 chaos run benches/hunt/redis/everysec.yaml --until-fail
#
about: with `appendfsync everysec`, a power cut loses acknowledged writes
target:
  run: sh benches/hunt/redis/node.sh --appendfsync everysec
  client: redis
  version: valkey-server --version 2> /dev/null || redis-server --version
nodes: 1
swarm: false
faults:
  - power-cut: {}
expect: linearizable
