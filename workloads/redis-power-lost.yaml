# yaml-language-server: $schema=../docs/workload.schema.json
#
# By default Redis fsyncs its log once a second, so a power cut loses the writes of the last moments, acknowledged or not:
#
#     chaos run workloads/redis-power-lost.yaml --exact --until-fail
#
about: Redis with its default fsync policy loses acknowledged writes when all machines lose power
target: { name: redis, options: { appendfsync: everysec } }
nodes: 3
clients: 5
rate: 150/s
duration: 3s
swarm: false
faults:
  - power-cut: { victims: [all], every: 1500ms, lasts: 200ms }
recovery: 10s
expect: linearizable
