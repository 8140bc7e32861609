# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application finds the master of Redis through the Sentinel client of ioredis
target:
  roles:
    - name: app
      run: exec node benches/hunt/reported/third/ioredis_app.js
    - name: db
      nodes: 3
      run: exec bash benches/hunt/reported/third/sentinel.sh $CHAOS_IP ${CHAOS_IPS%%,*}
      ready: Ready to accept connections
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
# Redis loses recent writes by design.
checks: [availability, recovery, no-crash]
failover: 30s
