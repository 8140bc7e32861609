about: a watch of etcd delivers each version once and in order
target:
  run: sh etcd.sh
  peers: '${id}=http://${ip}:2380'
  client: /usr/bin/python3 watch.py
nodes: 3
clients: 3
sticky: true
keys: 1
rate: 20/s
operations: { put: 60, watch: 40 }
invariants: [{ name: watches have no gap, check: python3 no_gap.py }]
