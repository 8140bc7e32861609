# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses sqlitedict
target:
  run: exec python3 -m benches.hunt.reported.aside.sqlitedict_app
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
