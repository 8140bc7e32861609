# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with rabbitmq-server-4.2.5 chaos run benches/hunt/rabbitmq/wal.yaml -n 20
#
about: syncs fail under a quorum queue with a backlog, and then the power
target:
  run: sh benches/hunt/rabbitmq/node.sh 4096
  client: /usr/bin/python3 targets/third-party/src/rabbitmq/client.py true
  api: queue
  ready: Server startup complete
  patience: 120s
nodes: 1
clients: 3
keys: 1
rate: 60/s
operations: { enqueue: 90, dequeue: 10 }
duration: 10s
timeouts: { attempt: 1s, operation: 2s }
recovery: 20s
swarm: false
faults:
  - disk: { kinds: [broken], every: 5s, lasts: 500ms }
  - power-cut: { every: 7s }
