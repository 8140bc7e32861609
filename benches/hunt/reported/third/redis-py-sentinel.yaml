# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application finds the master of Redis through the Sentinel client of redis-py
target:
  roles:
    - name: app
      run: exec python3 -m benches.hunt.reported.third.redis_py_app
    - name: db
      nodes: 3
      run: exec bash benches/hunt/reported/third/sentinel.sh $CHAOS_IP ${CHAOS_IPS%%,*}
      ready: Ready to accept connections
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
# Redis loses recent writes by design.
checks: [recovery, no-crash]
