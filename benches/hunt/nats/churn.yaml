# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with nats-sid chaos run benches/hunt/nats/churn.yaml -n 100 --exact
#
about: a key/value bucket under the default search, which is mostly churn
target:
  run: sh benches/hunt/nats/node.sh bucket
  client: python3 -m benches.hunt.nats.client bucket
  version: nats-server --version
  ready: Server is ready
  leader: new stream leader
  patience: 40s
nodes: 3
timeouts: { attempt: 1s, operation: 2s }
