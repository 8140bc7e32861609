# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses NeDB
target:
  run: node benches/hunt/reported/libraries/nedb_app.js
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
