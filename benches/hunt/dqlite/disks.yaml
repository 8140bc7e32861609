# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with dqlite-sid chaos run benches/hunt/dqlite/disks.yaml -n 100
#
about: dqlite while power and disks fail
target:
  run: while :; do sh benches/hunt/dqlite/node.sh; sleep 1; done    # it ends if it finds the database locked at its start
  client: python3 -m benches.hunt.dqlite.client marks
  version: grep libdqlite "$(dirname "$(command -v dqlite-demo)")/../packages"
  patience: 40s
nodes: 3
clients: 3
rate: 30/s
duration: 15s
timeouts: { attempt: 1s, operation: 2s }
recovery: 60s
swarm: false
faults:
  - power-cut: { every: 8s }
  - disk: { kinds: [full, broken], victims: [one, majority, all], every: 3s }
