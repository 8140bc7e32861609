# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an app uses a Redis Cluster of one shard through redis-py
target:
  roles:
    - name: app
      run: exec python3 -m benches.hunt.reported.replicated.cluster
    - name: db
      run: |
        until redis-cli cluster addslotsrange 0 16383; do sleep 0.1; done &
        exec redis-server --dir $CHAOS_DATA --protected-mode no --cluster-enabled yes --cluster-announce-ip $CHAOS_IP
      ready: 'Cluster state changed: ok'
  client: { http: { get: 'GET /${key}', put: 'PUT /${key}' } }
# Redis loses recent writes by design.
checks: [recovery, no-crash]
