# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that balances its calls over three replicas with grpc-js
target:
  roles:
    - name: app
      run: exec node benches/hunt/reported/aside/grpc_replicas.js
    - name: store
      nodes: 3
      run: exec node benches/hunt/reported/aside/grpc_replicas.js store
      ready: listening
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
