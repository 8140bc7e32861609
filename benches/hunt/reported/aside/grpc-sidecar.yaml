# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that calls a sidecar through grpc-js
target:
  run: exec node benches/hunt/reported/aside/grpc_app.js
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
