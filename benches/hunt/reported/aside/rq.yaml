# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses RQ
target:
  roles:
    - name: app
      run: exec python3 -m benches.hunt.reported.aside.rq_app
    - name: worker
      run: exec python3 -m benches.hunt.reported.aside.rq_app worker
    - name: db
      run: sh benches/hunt/reported/libraries/redis.sh
      ready: Ready to accept connections
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
# One worker runs the jobs of all clients in turn.
timeouts: { attempt: 3s, operation: 3s }
