# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application on Granian, whose workers an operator reloads
target:
  run: >-
    cd $CHAOS_DATA && PYTHONPATH=$OLDPWD exec granian --interface wsgi --host $CHAOS_IP --port $CHAOS_PORT --reload
    benches.hunt.reported.later.granian_app:application
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
# The application has its values in memory.
checks: [recovery, no-crash]
default_faults: thorough
faults: [command: { run: 'curl -fsS -X POST http://$CHAOS_IP:$CHAOS_PORT/reload/workers' }]
