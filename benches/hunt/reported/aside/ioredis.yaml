# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses a Redis Cluster of one shard through ioredis
target:
  roles:
    - name: app
      run: exec node benches/hunt/reported/aside/ioredis_app.js
    - name: db
      run: |
        until redis-cli cluster addslotsrange 0 16383; do sleep 0.1; done &
        exec redis-server --dir $CHAOS_DATA --protected-mode no --cluster-enabled yes --cluster-announce-ip $CHAOS_IP
      ready: 'Cluster state changed: ok'
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
# Redis loses recent writes by design.
checks: [recovery, no-crash]
