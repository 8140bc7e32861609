# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses Turso, and whose log an operator checkpoints
target:
  run: exec python3 -m benches.hunt.reported.later.turso_app
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
default_faults: thorough
faults: [command: { run: 'curl -fsS -d restart http://$CHAOS_IP:$CHAOS_PORT/checkpoint/db' }]
