# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses node-json-db
target:
  run: exec node benches/hunt/reported/third/node_json_db_app.js
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
# The library overwrites its file in place, so any version can lose data.
checks: [recovery, no-crash]
