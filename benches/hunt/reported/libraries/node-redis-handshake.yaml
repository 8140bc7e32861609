# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses node-redis
target:
  roles:
    - name: app
      run: node benches/hunt/reported/libraries/node_redis_app.js
    - name: db
      run: sh benches/hunt/reported/libraries/redis.sh
      ready: Ready to accept connections
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
