# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with redis-server-8.8.0,redis-py-8.2.1 chaos run benches/hunt/redis/retry.yaml --exact --until-fail
#
about: redis-py repeats a command whose answer is late, so one INCR counts twice
target:
  run: sh benches/hunt/redis/node.sh
  client: python3 -m benches.hunt.redis.driver
  api: counter
  version: python3 -c 'import redis; print("redis-py", redis.__version__)'
nodes: 1
clients: 2
keys: 1
rate: 10/s
duration: 15s
timeouts: { attempt: 30s, operation: 30s }
recovery: 30s
swarm: false
faults:
  - pause: { every: 4s, lasts: 7s }
expect: linearizable
