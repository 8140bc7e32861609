# yaml-language-server: $schema=../../../docs/workload.schema.json
#
# This is a benchmark that chaos misses so far, not a demonstration: see docs/findings/known.md.
#
#     chaos run benches/hunt/etcd/pause.yaml -n 100
#
about: a member of etcd that stood still answers a linearizable read with an old value
target: etcd
nodes: 3
clients: 12
keys: 1
operations: { get: 70, put: 30 }
rate: 100/s
duration: 10s
timeouts: { attempt: 3s, operation: 3s }
recovery: 20s
swarm: false
faults:
  - pause: { victims: [leader], every: 1s, lasts: 1s }
  - slow-link: { every: 500ms, lasts: 1s }
expect: linearizable
