# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: three Redis servers and their Sentinels, which know each other by host names
target:
  roles:
    - name: app
      run: exec python3 -m benches.hunt.reported.third.redis_py_app
    - name: db
      nodes: 3
      run: exec bash benches/hunt/reported/third/sentinel.sh $CHAOS_ID n2
      ready: Ready to accept connections
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
# Redis loses recent writes by design.
checks: [availability, recovery, no-crash]
failover: 30s
