# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses the pool of Psycopg
target:
  roles:
    - name: app
      run: exec python3 -m benches.hunt.reported.later.psycopg_app
    - name: db
      run: sh benches/hunt/reported/libraries/postgres.sh
      ready: ready to accept connections
      user: ordinary
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
