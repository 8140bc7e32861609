# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with postgresql-12.3 chaos run benches/hunt/postgres/serializable.yaml --exact --until-fail
#
about: SERIALIZABLE misses a conflict with a row that was inserted and updated at once
target: postgres
nodes: 1
clients: 16
keys: 500
hot_keys: 4
operations: { txn: 100 }
rate: 250/s
duration: 6s
faults: []
checks: [serializable]
expect: serializable
