# yaml-language-server: $schema=../docs/workload.schema.json
#
# A quorum queue keeps each message that it confirmed, although nodes and consumers die.
#
#     chaos run rabbitmq -n 4
#
about: quorum queues of RabbitMQ lose no confirmed message
target: rabbitmq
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
