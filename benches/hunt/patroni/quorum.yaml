# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with patroni-4.1.5,postgresql-18.6,etcd-sid chaos run benches/hunt/patroni/quorum.yaml -n 100
#
about: Patroni with quorum commits under kills, pauses and partitions
target:
  roles:
    - name: postgres
      nodes: 3
      run: while :; do sh examples/databases/patroni.sh quorum; sleep 1; done    # it ends if etcd does not answer at its start
      ready: 'no action\. I am'
      user: ordinary
    - name: etcd
      run: etcd --data-dir $CHAOS_DATA/db --listen-client-urls http://$CHAOS_IP:2379 --advertise-client-urls http://$CHAOS_IP:2379
      ready: ready to serve client requests
  client: /usr/bin/python3 examples/databases/patroni_client.py
  version: patroni --version
  leader: the leader with the lock
  patience: 90s
clients: 3
keys: 20
rate: 5/s
duration: 120s
timeouts: { attempt: 1s, operation: 2s }
recovery: 120s
swarm: false
faults:
  - kill: { victims: [one, leader], every: 30s, lasts: 15s }
  - pause: { victims: [one, leader], every: 60s, lasts: 15s }
  - partition: { every: 30s, lasts: 20s }
