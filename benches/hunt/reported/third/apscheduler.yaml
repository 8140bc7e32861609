# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that writes through the jobs of APScheduler, which are stored in Redis
target:
  roles:
    - name: app
      run: exec python3 -m benches.hunt.reported.third.apscheduler_app
    - name: db
      run: sh benches/hunt/reported/libraries/redis.sh
      ready: Ready to accept connections
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
