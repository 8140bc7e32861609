# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: one Redis with an append-only file
target:
  run: exec redis-server --port $CHAOS_PORT --dir $CHAOS_DATA --protected-mode no --appendonly yes
  client: redis
nodes: 1
# Redis loses the last second by design.
checks: [recovery, no-crash]
