# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses LokiJS
target:
  run: exec node benches/hunt/reported/later/lokijs_app.js
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
