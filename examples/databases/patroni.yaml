# yaml-language-server: $schema=../../docs/workload.schema.json
#
# Needs `apt install patroni postgresql etcd-server python3-etcd`.
#
#     chaos run examples/databases/patroni.yaml -n 4 -j 1
#
about: with synchronous_mode_strict, Patroni loses no commit
target:
  roles:
    - name: postgres
      nodes: 2
      run: sh examples/databases/patroni.sh true
      ready: 'no action\. I am'
      user: ordinary
    - name: etcd
      run: etcd --data-dir $CHAOS_DATA/db --listen-client-urls http://$CHAOS_IP:2379 --advertise-client-urls http://$CHAOS_IP:2379
      ready: ready to serve client requests
  client: /usr/bin/python3 examples/databases/patroni_client.py
  version: patroni --version
  leader: the leader with the lock
  patience: 90s
duration: 16s
clients: 3
rate: 60/s
swarm: false
recovery: 30s
timeouts: { attempt: 1s, operation: 2s }
faults:
  - partition: { shapes: [leader], every: 10s, lasts: 10s }
