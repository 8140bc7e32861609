# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with mariadb-debian chaos run benches/hunt/mariadb/galera.yaml -n 20 --exact
#
about: Galera with current reads under pauses, partitions and wrong clocks
target:
  run: sh examples/databases/galera.sh --wsrep-sync-wait=1
  client: /usr/bin/python3 examples/databases/galera.py
  version: /usr/sbin/mariadbd --version
  ready: Synchronized with group
  user: ordinary
  patience: 120s
nodes: 3
clients: 4
keys: 10
rate: 40/s
duration: 30s
timeouts: { attempt: 1s, operation: 2s }
recovery: 90s
swarm: false
faults:
  - pause: { victims: [one], every: 10s, lasts: 4s }
  - partition: { every: 8s, lasts: 5s }
  - slow-link: { every: 3s }
  - clock: { every: 6s }
