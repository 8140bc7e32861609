# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses Postgres.js
target:
  roles:
    - name: app
      run: exec node benches/hunt/reported/later/postgres_js_app.js
    - name: db
      run: sh benches/hunt/reported/libraries/postgres.sh
      ready: ready to accept connections
      user: ordinary
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
