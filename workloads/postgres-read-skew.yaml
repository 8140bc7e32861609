# yaml-language-server: $schema=../docs/workload.schema.json
#
# At the level READ COMMITTED, which is PostgreSQL's default, a transaction can see one half of another transaction: read
# skew.
#
#     chaos run workloads/postgres-read-skew.yaml -n 20 --fail-fast
#
about: PostgreSQL's read committed shows half of a transaction
target: { name: postgres, options: { isolation: read-committed } }
nodes: 1
clients: 10
rate: 400/s
duration: 4s
keys: 4
operations: { txn: 100 }
faults: []
checks: [snapshot-isolation]
expect: snapshot-isolation
