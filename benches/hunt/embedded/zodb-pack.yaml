# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with zodb-6.4 chaos run benches/hunt/embedded/zodb-pack.yaml -n 20
#
about: ZODB packs its file, rests, and loses power
target:
  run: python3 -m benches.hunt.embedded.node zodb
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
clients: 1
keys: 2
rate: 9/m    # ext4 stores names after 5 s, and content after 30 s
duration: 300s
recovery: 10s
swarm: false
faults:
  - power-cut: { every: 40s, lasts: 50ms }
