# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses DuckDB
target:
  run: exec python3 -m benches.hunt.reported.libraries.duckdb_app
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
