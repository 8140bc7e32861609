# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with rabbitmq-server-4.2.5 chaos run benches/hunt/rabbitmq/network.yaml -n 100 -j 2
#
about: a quorum queue under kills, pauses, partitions and wrong clocks
target:
  run: sh benches/hunt/rabbitmq/node.sh
  client: /usr/bin/python3 targets/third-party/src/rabbitmq/client.py true
  api: queue
  ready: Server startup complete
  patience: 120s
nodes: 3
clients: 3
keys: 1
rate: 30/s
duration: 60s
timeouts: { attempt: 1s, operation: 2s }
recovery: 60s
swarm: false
faults:
  - kill: { every: 25s }
  - pause: { every: 8s, lasts: 2s }
  - partition: { every: 6s, lasts: 3s }
  - slow-link: { every: 3s }
  - clock: { every: 4s }
