# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an app takes locks on three Redis servers with aioredlock
target:
  roles:
    - name: app
      run: exec python3 -m benches.hunt.reported.replicated.redlock
    - name: db
      nodes: 3
      run: exec redis-server --dir $CHAOS_DATA --protected-mode no --appendonly yes --appendfsync always
      ready: Ready to accept connections
  api: lock
  client: { http: { holder: 'GET /${key}', acquire: 'PUT /${key}', release: 'POST /${key}', renew: 'PATCH /${key}' } }
# The library's default.
lease: 10s
