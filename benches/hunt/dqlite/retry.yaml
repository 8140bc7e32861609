# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with dqlite-sid chaos run benches/hunt/dqlite/retry.yaml -n 100 --exact
#
about: the driver of dqlite repeats a write whose answer it missed
target:
  run: while :; do sh benches/hunt/dqlite/node.sh; sleep 1; done    # it ends if it finds the database locked at its start
  client: python3 -m benches.hunt.dqlite.client marks
  version: grep libdqlite "$(dirname "$(command -v dqlite-demo)")/../packages"
  patience: 40s
nodes: 3
clients: 3
keys: 1
rate: 30/s
duration: 40s
timeouts: { attempt: 1s, operation: 2s }
recovery: 90s
swarm: false
faults:
  - kill: { victims: [one], every: 8s }
  - disk: { kinds: [slow], victims: [all], every: 2s, lasts: 2s }
