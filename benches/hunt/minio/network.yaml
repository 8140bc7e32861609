# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with minio-server-2025.01.20.14.49.07 chaos run benches/hunt/minio/network.yaml -n 100
#
about: four servers of MinIO under kills, pauses and partitions
target:
  run: sh benches/hunt/minio/node.sh
  client: { http: { get: 'GET /chaos/${key}', put: 'PUT /chaos/${key}' } }
  version: minio --version
  patience: 90s
nodes: 4
clients: 4
keys: 5
rate: 20/s
duration: 10s
timeouts: { attempt: 2s, operation: 2s }
recovery: 150s    # the lock of a dead node lasts up to two minutes
faults:
  - kill: { victims: [one], every: 4s }
  - pause: { every: 3s, lasts: 1s }
  - partition: { every: 3s, lasts: 1s }
  - clock: { every: 3s }
