# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with kvrocks-2.14.0 chaos run benches/hunt/kvrocks/disks.yaml -n 100
#
about: Kvrocks syncs each write while power and disks fail
target:
  run: >-
    kvrocks --bind $CHAOS_IP --port $CHAOS_PORT --dir $CHAOS_DATA --log-dir stdout --workers 2
    --rocksdb.write_options.sync yes --rocksdb.write_buffer_size 1
  client: python3 -m benches.hunt.redis.client long
  version: kvrocks --version
nodes: 1
clients: 4
keys: 10
rate: 50/s
duration: 6s
timeouts: { attempt: 1s, operation: 2s }
recovery: 90s
swarm: false
faults:
  - power-cut: { every: 2s, lasts: 50ms }
  - disk: { kinds: [slow, full], every: 1s, lasts: 100ms }    # after a failed sync it takes no writes until it restarts
