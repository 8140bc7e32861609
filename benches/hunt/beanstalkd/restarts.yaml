# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with beanstalkd-sid chaos run benches/hunt/beanstalkd/restarts.yaml -n 20 --exact
#
about: a queue under graceful shutdowns and connection resets
target:
  run: exec beanstalkd -p $CHAOS_PORT -b $CHAOS_DATA -f0 -s 2048
  client: python3 -m benches.hunt.beanstalkd.client
  api: queue
  version: beanstalkd -v
nodes: 1
clients: 3
keys: 1
operations: { enqueue: 45, dequeue: 55 }
duration: 3s
timeouts: { attempt: 1s, operation: 2s }
recovery: 5s
swarm: false
faults:
  - terminate: { every: 500ms, lasts: 10ms }
  - reset: { every: 1s }
