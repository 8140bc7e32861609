# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses TinyDB
target:
  run: exec python3 -m benches.hunt.reported.third.tinydb_app
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
