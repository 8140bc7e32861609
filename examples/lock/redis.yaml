# yaml-language-server: $schema=../../docs/workload.schema.json
about: a lock in a Redis that forgets it at a restart
target:
  run: redis-server --port $CHAOS_PORT --dir $CHAOS_DATA --protected-mode no --appendonly no
  client: /usr/bin/python3 client.py
  api: lock
nodes: 1
keys: 1
lease: 1s
