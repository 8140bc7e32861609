# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses Kuzu
target:
  run: python3 -m benches.hunt.reported.libraries.kuzu_app
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
