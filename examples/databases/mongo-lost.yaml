# yaml-language-server: $schema=../../docs/workload.schema.json
#
# Needs `mongod` in `PATH`, and `apt install python3-pymongo`.
#
#     chaos run examples/databases/mongo-lost.yaml -n 4 -j 1
#
about: with w=1, MongoDB loses writes when its primary is cut off
target:
  run: sh examples/databases/mongo.sh
  client: /usr/bin/python3 examples/databases/mongo.py 'w=1&readConcernLevel=local'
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
expect: linearizable
