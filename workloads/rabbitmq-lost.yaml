# yaml-language-server: $schema=../docs/workload.schema.json
#
# Without confirms, a producer only knows that its message has left. A node that dies takes it along.
#
#     chaos run rabbitmq-lost -n 4
#
about: without publisher confirms, RabbitMQ loses messages
target: { name: rabbitmq, options: { confirms: false } }
nodes: 3
clients: 4
keys: 1
rate: 40/s
duration: 8s
timeouts: { attempt: 1s, operation: 2s }
swarm: false
faults:
  - kill: { victims: [one], every: 5s, lasts: 500ms }
  - partition: { shapes: [one], every: 3s, lasts: 2s }
recovery: 30s
expect: queue-delivery
