# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with rocksdb-6.10.2 chaos run benches/hunt/embedded/rocksdb-replay.yaml --until-fail
#
# RocksDB 6.13.3 has the fix.
about: RocksDB takes a read error for the end of its log, and drops the rest
target:
  # This build of RocksDB needs its own malloc.
  run: LD_PRELOAD=${PATH%%:*}/../lib/libjemalloc.so.2 python3 -m benches.hunt.embedded.node rocksdb-c
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
clients: 2
keys: 5
rate: 20/s
duration: 1500ms
recovery: 10s
swarm: false
faults:
  - disk: { kinds: [unreadable], every: 15ms, lasts: 5ms }
expect: linearizable
