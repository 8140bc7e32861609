# yaml-language-server: $schema=../docs/workload.schema.json
#
# With `appendfsync: always`, Redis responds after the fsync, and a power cut of all machines loses nothing:
#
#     chaos run workloads/redis-power.yaml --exact -n 100
#
about: Redis that fsyncs each write, while all machines lose power
target: redis
nodes: 3
clients: 5
rate: 150/s
duration: 3s
swarm: false
faults:
  - power-cut: { victims: [all], every: 1500ms, lasts: 200ms }
recovery: 10s
