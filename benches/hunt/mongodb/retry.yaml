# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with mongodb-8.3.7,pymongo-4.20.3 chaos run benches/hunt/mongodb/retry.yaml -n 100 -j 4
#
about: PyMongo repeats increments under kills, pauses, partitions and wrong clocks
target:
  run: sh examples/databases/mongo.sh
  client: python3 -m benches.hunt.mongodb.driver
  api: counter
  version: mongod --version
  ready: '"newState":"SECONDARY"'
  leader: Transition to primary complete
  patience: 90s
nodes: 3
clients: 3
keys: 8
rate: 30/s
duration: 40s
timeouts: { attempt: 5s, operation: 5s }
recovery: 60s
swarm: false
faults:
  - kill: { every: 15s }
  - pause: { every: 8s, lasts: 2s }
  - partition: { every: 6s, lasts: 3s }
  - slow-link: { every: 3s }
  - clock: { every: 4s }
