# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that sends requests to a service through nats.py
target:
  roles:
    - name: app
      run: exec python3 -m benches.hunt.reported.third.nats_py_app
    - name: broker
      run: exec nats-server --port $CHAOS_PORT
      ready: Server is ready
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
# The service has its values in memory.
checks: [recovery, no-crash]
# The client tries to reconnect every two seconds.
recovery: 60s
