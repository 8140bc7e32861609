# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with rabbitmq-server-4.2.5 chaos run benches/hunt/rabbitmq/disks.yaml -n 100
#
about: a quorum queue on one node while power and disks fail
target:
  run: sh benches/hunt/rabbitmq/node.sh
  client: /usr/bin/python3 targets/third-party/src/rabbitmq/client.py true
  api: queue
  ready: Server startup complete
  patience: 120s
nodes: 1
clients: 3
keys: 1
rate: 30/s
duration: 30s
timeouts: { attempt: 1s, operation: 2s }
recovery: 20s
swarm: false
faults:
  - power-cut: { every: 15s }
  - disk: { kinds: [slow, full, broken], every: 6s }
