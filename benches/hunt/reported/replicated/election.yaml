# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: three workers elect a leader with etcd3 for Node.js
target:
  roles:
    - name: worker
      nodes: 3
      run: exec node benches/hunt/reported/replicated/election.js
    - name: store
      run: exec etcd --data-dir $CHAOS_DATA/etcd --listen-client-urls http://$CHAOS_IP:2379 --advertise-client-urls http://$CHAOS_IP:2379
      ready: ready to serve client requests
  leader: I lead
  steps_down: I step down
