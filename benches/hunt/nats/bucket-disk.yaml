# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with nats-sid chaos run benches/hunt/nats/bucket-disk.yaml -n 100 --exact
#
about: a key/value bucket, of which one disk is full or broken at times
target:
  run: sh benches/hunt/nats/node.sh bucket
  client: python3 -m benches.hunt.nats.client bucket
  version: nats-server --version
  ready: Server is ready
  leader: new stream leader
  patience: 40s
nodes: 3
clients: 3
keys: 10
rate: 20/s
duration: 30s
timeouts: { attempt: 1s, operation: 2s }
recovery: 60s
swarm: false
faults:
  - disk: { kinds: [full, broken], victims: [n1], every: 4s, lasts: 1s }
  - kill: { victims: [one, leader], every: 5s }
