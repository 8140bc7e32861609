# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with dqlite-sid chaos run benches/hunt/dqlite/restarts.yaml -n 100 --exact
#
about: dqlite under graceful shutdowns, connection resets and narrow links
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
swarm: false
faults:
  - terminate: { every: 8s }
  - reset: { every: 3s }
  - links: { bandwidth: 100kB/s, every: 8s, lasts: 2s }
