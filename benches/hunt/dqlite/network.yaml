# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with dqlite-sid chaos run benches/hunt/dqlite/network.yaml -n 100
#
about: dqlite under kills, pauses and partitions
target:
  run: while :; do sh benches/hunt/dqlite/node.sh; sleep 1; done    # it ends if it finds the database locked at its start
  client: python3 -m benches.hunt.dqlite.client marks
  version: grep libdqlite "$(dirname "$(command -v dqlite-demo)")/../packages"
  patience: 40s
nodes: 3
clients: 3
rate: 30/s
duration: 30s
timeouts: { attempt: 1s, operation: 2s }
recovery: 90s
faults:
  - kill: { every: 10s }
  - pause: { every: 10s, lasts: 5s }
  - partition: { every: 10s, lasts: 6s }
  - slow-link: { every: 3s, lasts: 2s }
