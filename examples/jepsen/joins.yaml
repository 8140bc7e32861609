about: n1 founds a cluster of etcd, and the others join it
target:
  run: sh etcd.sh $CHAOS_FIRST_BOOT
  first_boot:
    bootstrap: --initial-cluster n1=http://$CHAOS_IP:2380
    join: $(sh member.sh add)
  ready: ready to serve client requests
  peers: ['${id}=http://${ip}:2380', '${ip}:${port}']
  leader: 'became leader at term (\d+)'
  client:
    http: { get: 'GET /v2/keys/${key}?quorum=true', put: 'PUT /v2/keys/${key} value=${value}' }
    value: /node/value
nodes: 3
rate: 10/s
