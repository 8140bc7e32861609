# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with redis-server-8.8.0,redis-py-5.2.1 chaos run benches/hunt/redis/half-open.yaml --until-fail
#
# With `kill` instead of `power-cut` it passes.
about: a subscriber of redis-py waits forever on a half-open connection
target:
  roles:
    - name: app
      run: python3 -m benches.hunt.redis.subscriber
      faults: []
    - name: db
      run: sh benches/hunt/redis/node.sh --auto-aof-rewrite-percentage 0
      ready: Ready to accept connections
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
  version: python3 -c 'import redis; print("redis-py", redis.__version__)'
clients: 1
keys: 1
rate: 10/s
duration: 3s
timeouts: { attempt: 1s, operation: 1s }
recovery: 60s
swarm: false
faults:
  - power-cut: { victims: [one], every: 1s }
expect: recovery
