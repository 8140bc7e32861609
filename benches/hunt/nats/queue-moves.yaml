# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with nats-sid chaos run benches/hunt/nats/queue-moves.yaml -n 100
#
about: a work queue that changes its replicas, under kills, pauses and partitions
target:
  roles:
    - { name: nats, nodes: 5, run: sh benches/hunt/nats/node.sh queue, ready: Server is ready }
    - { name: mover, run: python3 -m benches.hunt.nats.mover, ready: mover waits, faults: [] }
  client: python3 -m benches.hunt.nats.client queue
  api: queue
  version: nats-server --version
  leader: new stream leader
  patience: 40s
clients: 3
keys: 1
rate: 20/s
duration: 30s
timeouts: { attempt: 1s, operation: 2s }
recovery: 60s
faults:
  - kill: { every: 8s, lasts: 500ms }
  - pause: { every: 10s, lasts: 5s }
  - partition: { every: 10s, lasts: 6s }
  - slow-link: { every: 3s, lasts: 2s }
  - disk: { kinds: [slow], every: 2s, lasts: 2s }
