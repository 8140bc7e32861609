# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with dqlite-sid chaos run benches/hunt/dqlite/power.yaml -n 100
#
about: dqlite under power cuts and slow disks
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
  - power-cut: { every: 8s }
  - disk: { kinds: [slow], every: 3s }
