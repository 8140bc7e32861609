# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with rabbitmq-server-4.2.5 chaos run benches/hunt/rabbitmq/young.yaml -n 20
#
about: a node is killed soon after a quorum queue was declared
target:
  run: sh benches/hunt/rabbitmq/node.sh
  client: /usr/bin/python3 targets/third-party/src/rabbitmq/client.py true
  api: queue
  ready: Server startup complete
  patience: 120s
nodes: 1
clients: 3
keys: 1
rate: 20/s
operations: { enqueue: 90, dequeue: 10 }
duration: 1s
timeouts: { attempt: 1s, operation: 2s }
recovery: 20s
swarm: false
faults:
  - kill: { every: 800ms }
