# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an app finds the master of Redis through the Sentinel client of node-redis
target:
  roles:
    - name: app
      run: exec node benches/hunt/reported/replicated/sentinel.js
    - name: db
      nodes: 3
      run: exec bash benches/hunt/reported/replicated/sentinel.sh
      ready: Ready to accept connections
  client: { http: { get: 'GET /${key}', put: 'PUT /${key}' } }
# Redis loses recent writes by design.
checks: [recovery, no-crash]
