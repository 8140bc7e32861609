# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: three workers compete for a replicated lock of PySyncObj
target:
  run: exec python3 -m benches.hunt.reported.third.syncobj_worker
  peers: '${ip}:${peer_port}'
  leader: I lead
  steps_down: I step down
  patience: 60s
nodes: 3
checks: [one-leader, termination, no-crash]
