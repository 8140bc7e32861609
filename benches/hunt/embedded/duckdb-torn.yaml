# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with duckdb-1.1.3 chaos run benches/hunt/embedded/duckdb-torn.yaml --until-fail
#
# DuckDB 1.2.0 truncates the log, but at a wrong offset, and also fails. 1.4.0 has the right one.
about: DuckDB appends behind a torn record of its log, and then cannot replay it
target:
  run: python3 -m benches.hunt.embedded.node duckdb-log
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
clients: 2
keys: 10
rate: 30/s
duration: 8s
recovery: 10s
swarm: false
faults:
  - power-cut: { every: 1500ms, lasts: 50ms }
  - disk: { kinds: [slow], every: 100ms, lasts: 2s, sync: 30ms }    # most power cuts then hit a commit
expect: no-crash
