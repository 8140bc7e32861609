# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with litestream-0.5.10 chaos run benches/hunt/embedded/litestream-disks.yaml -n 100
#
about: SQLite with Litestream is restored on a new machine while power and disks fail
target:
  run: while :; do sh benches/hunt/embedded/litestream.sh; sleep 0.1; done
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
  version: litestream version
nodes: 1
clients: 2
keys: 20
rate: 30/s
duration: 8s
recovery: 15s
swarm: false
faults:
  - power-cut: { every: 3s, lasts: 50ms }
  - wipe: { every: 4s, lasts: 50ms }
  - disk: { kinds: [slow, full, broken], every: 1s, lasts: 100ms }
