# yaml-language-server: $schema=../../docs/workload.schema.json
#
# Needs `apt install mariadb-server galera-4 python3-pymysql`.
#
#     chaos run examples/databases/galera.yaml -n 4 -j 1
#
about: with wsrep_sync_wait, reads of Galera are current
target:
  run: sh examples/databases/galera.sh --wsrep-sync-wait=1
  client: /usr/bin/python3 examples/databases/galera.py
  version: /usr/sbin/mariadbd --version
  ready: Synchronized with group
  user: ordinary
  patience: 90s
nodes: 3
duration: 5s
clients: 5
keys: 1
rate: 300/s
swarm: false
recovery: 30s
timeouts: { attempt: 1s, operation: 2s }
faults:
  - slow-link: { every: 1s }
  - pause: { victims: [one], every: 1s }
