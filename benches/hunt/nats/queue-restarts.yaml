# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with nats-sid chaos run benches/hunt/nats/queue-restarts.yaml -n 100 --exact
#
about: a work queue under graceful shutdowns, connection resets and narrow links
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
  - terminate: { every: 6s, lasts: 500ms }
  - reset: { every: 4s, lasts: 1s }
  - links: { bandwidth: 100kB/s, every: 8s, lasts: 2s }
  - clock: { kinds: [back], jump: 5s, every: 8s, lasts: 2s }
