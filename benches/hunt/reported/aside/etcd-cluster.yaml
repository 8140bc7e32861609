# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: three members of etcd
target:
  # With the default of a snapshot every 100,000 entries, no run would take one.
  run: >-
    exec etcd --name $CHAOS_ID --data-dir $CHAOS_DATA/etcd --enable-v2 --snapshot-count 30
    --listen-client-urls http://$CHAOS_IP:$CHAOS_PORT --advertise-client-urls http://$CHAOS_IP:$CHAOS_PORT
    --listen-peer-urls http://$CHAOS_IP:$CHAOS_PEER_PORT --initial-advertise-peer-urls http://$CHAOS_IP:$CHAOS_PEER_PORT
    --initial-cluster $CHAOS_CLUSTER
  peers: '${id}=http://${ip}:${peer_port}'
  client:
    http:
      get: { request: 'GET /v2/keys/${key}?quorum=true', value: /node/value }
      put: 'PUT /v2/keys/${key} value=${value}'
  leader: 'became leader at term (\d+)'
  patience: 30s
nodes: 3
