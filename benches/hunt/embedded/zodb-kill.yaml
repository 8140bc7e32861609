# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with zodb-6.4 chaos run benches/hunt/embedded/zodb-kill.yaml --exact --until-fail
#
about: a kill between the two renames of a pack leaves no database
target:
  run: python3 -m benches.hunt.embedded.node zodb
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
keys: 8
operations: { get: 50, put: 50 }
rate: 10/s
duration: 2500ms
recovery: 10s
faults: [kill: {}, pause: {}]
