# yaml-language-server: $schema=../docs/workload.schema.json
#
# JetStream acknowledges a message when a quorum has written it, and fsyncs minutes later. When all machines lose power,
# acknowledged messages are gone, and so may be the stream:
#
#     chaos run workloads/nats-power-lost.yaml --exact --until-fail
#
about: JetStream loses acknowledged messages when all machines lose power
target: nats
nodes: 3
clients: 5
rate: 40/s
duration: 8s
keys: 10
swarm: false
timeouts: { attempt: 2s, operation: 10s }
faults:
  - power-cut: { victims: [all], every: 4s, lasts: 500ms }
recovery: 30s
expect: linearizable
