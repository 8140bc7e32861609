# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with minio-server-2025.01.20.14.49.07 chaos run benches/hunt/minio/missing.yaml --exact --until-fail
#
about: MinIO answers 404 for an object that exists, while some servers restart
target:
  run: sh benches/hunt/minio/node.sh
  client: { http: { get: 'GET /chaos/${key}', put: 'PUT /chaos/${key}' } }
  version: minio --version
  patience: 90s
nodes: 4
clients: 4
keys: 5
rate: 30/s
duration: 6s
timeouts: { attempt: 2s, operation: 2s }
recovery: 150s    # the lock of a dead node lasts up to two minutes
swarm: false
faults:
  - kill: { victims: [one], every: 700ms, lasts: 500ms }
expect: linearizable
