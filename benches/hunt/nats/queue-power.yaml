# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with nats-sid chaos run benches/hunt/nats/queue-power.yaml -n 100
#
about: a work queue that syncs each write, under power cuts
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
duration: 30s
timeouts: { attempt: 1s, operation: 2s }
recovery: 60s
swarm: false
faults:
  - power-cut: { every: 6s, lasts: 300ms }
  - disk: { kinds: [slow], every: 2s, lasts: 3s }
