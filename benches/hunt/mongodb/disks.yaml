# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with mongodb-8.3.7,pymongo-4.20.3 chaos run benches/hunt/mongodb/disks.yaml -n 100
#
about: MongoDB while power and disks fail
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
duration: 12s
timeouts: { attempt: 5s, operation: 5s }
recovery: 60s
swarm: false
faults:
  - power-cut: { every: 6s }
  - disk: { kinds: [slow, full, broken], victims: [one, majority, all], every: 4s }
