# yaml-language-server: $schema=../../docs/workload.schema.json
#
# Needs `mongod` in `PATH`, and `apt install python3-pymongo`.
#
#     chaos run examples/databases/mongo.yaml -n 4 -j 1
#
about: with majority writes and linearizable reads, MongoDB loses nothing
target:
  run: sh examples/databases/mongo.sh
  client: /usr/bin/python3 examples/databases/mongo.py 'w=majority&readConcernLevel=linearizable'
  version: mongod --version
  ready: '"newState":"SECONDARY"'
  leader: Transition to primary complete
  patience: 90s
nodes: 3
duration: 8s
clients: 3
rate: 60/s
swarm: false
recovery: 30s
timeouts: { attempt: 1s, operation: 2s }
faults:
  - partition: { shapes: [leader], every: 4s, lasts: 3s }
