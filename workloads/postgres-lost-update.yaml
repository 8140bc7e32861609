# yaml-language-server: $schema=../docs/workload.schema.json
#
# Transactions that read registers and overwrite them. At the level READ COMMITTED, two of them can read the same value,
# and both replace it: one update is lost.
#
#     chaos run workloads/postgres-lost-update.yaml -n 20 --fail-fast
#
about: PostgreSQL's read committed loses updates
target: { name: postgres, options: { isolation: read-committed } }
nodes: 1
clients: 10
rate: 400/s
duration: 4s
keys: 4
operations: { rw-txn: 100 }
faults: []
checks: [read-committed, snapshot-isolation]
expect: snapshot-isolation
