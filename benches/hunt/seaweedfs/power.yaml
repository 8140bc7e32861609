# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with seaweedfs-4.18 chaos run benches/hunt/seaweedfs/power.yaml -n 100
#
about: the filer of SeaweedFS takes files with `fsync=true`, and loses power
target:
  run: exec weed server -ip $CHAOS_IP -dir $CHAOS_DATA -filer -filer.port $CHAOS_PORT -master.volumeSizeLimitMB 16
  client: { http: { get: 'GET /chaos/${key}', put: 'PUT /chaos/${key}?fsync=true' } }
  version: weed version
  patience: 60s
nodes: 1
rate: 10/s
duration: 25s
recovery: 60s
swarm: false
faults:
  - power-cut: { every: 15s }
