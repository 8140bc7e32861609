# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with pysyncobj-0.3.17 chaos run benches/hunt/pysyncobj/restarts.yaml -n 100
#
about: PySyncObj with a journal under kills, pauses and partitions
target:
  run: exec python3 benches/hunt/pysyncobj/node.py
  client: redis
  version: python3 -c 'from pysyncobj.version import VERSION; print("PySyncObj", VERSION)'
  leader: 'leader in term (\d+)'
nodes: 3
clients: 8
keys: 5
operations: { get: 50, put: 50 }
rate: 40/s
duration: 15s
timeouts: { attempt: 1s, operation: 2s }
recovery: 30s
faults:
  - kill: { every: 3s }
  - pause: { every: 3s, lasts: 1500ms }
  - partition: { every: 3s, lasts: 2s }
  - slow-link: { every: 2s, lasts: 1s }
