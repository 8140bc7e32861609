# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses BullMQ
target:
  roles:
    - name: app
      run: node benches/hunt/reported/libraries/bullmq_app.js
    - name: db
      run: sh benches/hunt/reported/libraries/redis.sh
      ready: Ready to accept connections
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
