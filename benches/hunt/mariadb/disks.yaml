# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with mariadb-debian chaos run benches/hunt/mariadb/disks.yaml -n 20
#
about: one MariaDB while power and disks fail
target:
  run: sh benches/hunt/mariadb/node.sh
  client: /usr/bin/python3 examples/databases/galera.py
  version: mariadbd --version
  ready: ready for connections
  user: ordinary
  patience: 90s
nodes: 1
clients: 3
keys: 20
rate: 60/s
duration: 15s
timeouts: { attempt: 1s, operation: 2s }
recovery: 90s
swarm: false
faults:
  - power-cut: { every: 4s }
  - disk: { kinds: [slow, full, broken], every: 2s }
