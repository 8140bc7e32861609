# yaml-language-server: $schema=../docs/workload.schema.json
#
# At the level REPEATABLE READ, PostgreSQL gives each transaction a snapshot. Two transactions can then each read what
# the other one is about to change: write skew. The fix is in postgres-serializable.yaml.
#
#     chaos run workloads/postgres-write-skew.yaml -n 20 --fail-fast
#
about: PostgreSQL's repeatable read allows write skew
target: { name: postgres, options: { isolation: repeatable-read } }
nodes: 1
clients: 10
rate: 400/s
duration: 4s
keys: 4
operations: { txn: 100 }
faults: []
checks: [serializable]
expect: serializable
