# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that sends requests to a service through nats.js
target:
  roles:
    - name: app
      run: exec node benches/hunt/reported/later/nats_js_app.js
    - name: broker
      run: exec nats-server --port $CHAOS_PORT
      ready: Server is ready
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
# The service has its values in memory.
checks: [recovery, no-crash]
