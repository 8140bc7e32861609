# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: a Redis Cluster of three shards, each with a replica, which an operator upgrades from the machine's own Redis
target:
  run: PATH=/usr/bin exec bash benches/hunt/reported/aside/redis-cluster.sh
  upgrade: exec bash benches/hunt/reported/aside/redis-cluster.sh
  client: redis
  ready: 'Cluster state changed: ok'
  patience: 30s
nodes: 6
# Redis loses recent writes by design.
checks: [recovery, no-crash]
default_faults: thorough
faults: [upgrade: { graceful: true }]
