# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with postgresql-10.6 chaos run benches/hunt/postgres/fsync.yaml --exact --until-fail
#
# PostgreSQL 11.3 passes.
about: a checkpoint repeats a failed fsync, which succeeds without the data
target:
  run: sh benches/hunt/postgres/node.sh
  client: python3 -m benches.hunt.postgres.client
  version: postgres --version
  ready: ready to accept connections
  user: ordinary
  patience: 60s
nodes: 1
clients: 2
keys: 60    # any later access to a page writes it again, which repairs it
operations: { get: 70, put: 30 }
rate: 20/s
duration: 4s
timeouts: { attempt: 1s, operation: 2s }
recovery: 20s
swarm: false
faults:
  - disk: { kinds: [broken], every: 500ms, lasts: 300ms }
  - kill: { every: 1500ms, lasts: 50ms }
expect: linearizable
