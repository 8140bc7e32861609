# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: two workers compete for a key with a lease in three members of etcd
target:
  roles:
    - name: worker
      nodes: 2
      run: exec python3 -m benches.hunt.reported.third.etcd_worker
    - name: store
      nodes: 3
      run: exec bash benches/hunt/reported/third/etcd.sh
      ready: serving (insecure )?client (requests|traffic)
  leader: I lead
  steps_down: I step down
  patience: 30s
checks: [one-leader, termination, no-crash]
