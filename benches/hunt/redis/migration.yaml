# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with redis-server-8.8.0 chaos run benches/hunt/redis/migration.yaml -n 100
#
about: slots move between primaries without replicas, which sync each write
target:
  roles:
    - name: redis
      nodes: 3
      run: sh benches/hunt/redis/node.sh --cluster-enabled yes --auto-aof-rewrite-percentage 0 --repl-diskless-sync-delay 0
    - name: mover
      run: python3 -m benches.hunt.redis.mover
      ready: mover waits
      faults: []
  client: python3 -m benches.hunt.redis.client
  version: valkey-server --version 2> /dev/null || redis-server --version
clients: 3
keys: 20
rate: 60/s
duration: 8s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
faults:
  - kill: { victims: [one], every: 4s, lasts: 100ms }
  - pause: { every: 2s }
  - partition: { every: 2s }
  - slow-link: { every: 1s }
