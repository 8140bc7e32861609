# yaml-language-server: $schema=../docs/workload.schema.json
#
# Clients move money between five accounts: they read two balances, and write them back. At the level READ COMMITTED,
# which is PostgreSQL's default, two transfers can read the same balance, and one of them is lost. So money appears or
# disappears. With `isolation: serializable` the total never changes.
#
#     chaos run workloads/postgres-bank.yaml -n 20 --fail-fast
#
about: a bank on PostgreSQL's default level loses money
target: { name: postgres, options: { isolation: read-committed } }
nodes: 1
clients: 10
rate: 400/s
duration: 4s
operations: { transfer: 80, balances: 20 }
faults: []
checks: [constant-total]
expect: constant-total
