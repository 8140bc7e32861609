# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with beanstalkd-sid chaos run benches/hunt/beanstalkd/failed-sync.yaml --until-fail
#
about: beanstalkd accepts jobs whose sync failed
target:
  run: exec beanstalkd -p $CHAOS_PORT -b $CHAOS_DATA -f0 -s 1000000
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
  - power-cut: { every: 500ms, lasts: 20ms }
  - disk: { kinds: [broken] }
expect: queue-delivery
