# yaml-language-server: $schema=../docs/workload.schema.json
#
# A direct get of JetStream is served by any replica, which may not know of the last messages. Key/value buckets read
# this way by default.
#
#     chaos run workloads/nats-stale.yaml --until-fail
#
about: direct reads of a JetStream stream are stale
target: { name: nats, options: { reads: direct } }
nodes: 3
clients: 5
rate: 40/s          # a read asks for each message by itself, so logs must be short
duration: 8s
keys: 10
timeouts: { attempt: 1s, operation: 3s }
swarm: false
faults:
  - slow-link: { victims: [one], delay: 200ms, every: 1s, lasts: 2s }
  - partition: { every: 3s, lasts: 900ms }
recovery: 30s
expect: linearizable
