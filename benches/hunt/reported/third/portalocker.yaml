# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: two workers compete for a lock of portalocker in Redis
target:
  roles:
    - name: worker
      nodes: 2
      run: exec python3 -m benches.hunt.reported.third.portalocker_worker
    - name: db
      run: sh benches/hunt/reported/libraries/redis.sh
      ready: Ready to accept connections
  leader: I lead
  steps_down: I step down
