# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with garage-2.2.0 chaos run benches/hunt/garage/cluster.yaml -n 100 --exact
#
about: three servers of Garage under kills, slow disks and partitions
target:
  run: sh benches/hunt/garage/node.sh sqlite
  client: python3 -m benches.hunt.garage.client set
  api: g-set
  version: garage --version
  patience: 60s
nodes: 3
clients: 3
operations: { add: 100 }
rate: 10/s
duration: 8s
timeouts: { attempt: 30s, operation: 30s }
settle: 30s
recovery: 150s
swarm: false
faults:
  - kill: { every: 4s }    # no power cuts: with SQLite, `metadata_fsync` does not sync each commit
  - partition: { every: 4s, lasts: 1s }
  - disk: { kinds: [slow], every: 1s }
