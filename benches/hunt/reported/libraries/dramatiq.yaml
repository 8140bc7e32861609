# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses Dramatiq with Redis
target:
  roles:
    - name: app
      run: python3 -m benches.hunt.reported.libraries.dramatiq_app
    - name: worker
      run: python3 -m dramatiq benches.hunt.reported.libraries.dramatiq_app --processes 1
    - name: db
      run: sh benches/hunt/reported/libraries/redis.sh
      ready: Ready to accept connections
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
