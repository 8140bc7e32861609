# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that takes the soft locks of filelock
target:
  run: exec python3 -m benches.hunt.reported.aside.filelock_app
  api: lock
  client: { http: { holder: 'GET /${key}', acquire: 'PUT /${key}', release: 'POST /${key}' } }
nodes: 1
# A lock ends with the application's process, of which its owners do not learn.
checks: [lock-liveness, no-crash]
