# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with duckdb-2.0.1 chaos run benches/hunt/embedded/duckdb-rows.yaml -n 20
#
about: transactions of DuckDB while power and disks fail
target:
  run: python3 -m benches.hunt.embedded.node duckdb-rows
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
clients: 2
keys: 20
rate: 50/s
duration: 6s
recovery: 10s
swarm: false
faults:
  - power-cut: { every: 2s, lasts: 50ms }
  - kill: { every: 5s, lasts: 50ms }
  - disk: { kinds: [slow, full, broken], every: 400ms, lasts: 100ms }
