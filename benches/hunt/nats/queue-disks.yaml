# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with nats-sid chaos run benches/hunt/nats/queue-disks.yaml -n 100
#
about: a work queue while power and disks fail
target:
  run: sh benches/hunt/nats/node.sh queue
  client: python3 -m benches.hunt.nats.client queue
  api: queue
  version: nats-server --version
  ready: Server is ready
  leader: new stream leader
  patience: 40s
nodes: 3
clients: 3
keys: 1
rate: 20/s
duration: 15s
timeouts: { attempt: 1s, operation: 2s }
recovery: 30s
swarm: false
checks: [queue-delivery, no-crash]    # after a failed write, a server leaves JetStream until it restarts
faults:
  - power-cut: { every: 4s }
  - disk: { kinds: [full, broken], victims: [one, majority, all], every: 4s }
