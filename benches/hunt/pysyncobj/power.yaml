# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with pysyncobj-0.3.17 chaos run benches/hunt/pysyncobj/power.yaml -n 100
#
about: PySyncObj with a journal under power cuts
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
swarm: false
faults:
  - power-cut: { every: 5s }
