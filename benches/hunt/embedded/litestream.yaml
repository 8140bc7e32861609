# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with litestream-0.5.10 chaos run benches/hunt/embedded/litestream.yaml -n 100 --exact
#
about: SQLite with Litestream is killed, and restored on a new machine
target:
  run: while :; do sh benches/hunt/embedded/litestream.sh; sleep 0.1; done
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
  version: litestream version
nodes: 1
clients: 2
keys: 8
rate: 30/s
duration: 3s
recovery: 15s
swarm: false
faults:
  - kill: { every: 4s, lasts: 50ms }
  - wipe: { every: 1500ms, lasts: 50ms }
