# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses the asyncio client of redis-py
target:
  roles:
    - name: app
      run: python3 -m benches.hunt.reported.libraries.redis_py_app
    - name: db
      run: sh benches/hunt/reported/libraries/redis.sh
      ready: Ready to accept connections
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
