# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses jsonl-db, and whose file an operator compacts
target:
  run: exec node benches/hunt/reported/later/jsonl_db_app.js
  client: { http: { get: 'POST /get/${key}', put: 'POST /put/${key}' } }
nodes: 1
# The library writes behind by design.
checks: [recovery, no-crash]
default_faults: thorough
faults: [command: { run: 'curl -fsS -d now http://$CHAOS_IP:$CHAOS_PORT/compress/db' }]
