about: members of etcd leave, and join again without their data
target:
  run: sh etcd.sh
  peers: ['${id}=http://${ip}:2380', '${ip}:${port}']
  leader: 'became leader at term (\d+)'
  client:
    http: { get: 'GET /v2/keys/${key}?quorum=true', put: 'PUT /v2/keys/${key} value=${value}' }
    value: /node/value
nodes: 3
rate: 10/s
duration: 15s
swarm: false
faults:
  - command:
      victims: [leader, one]
      run: sh member.sh remove
      restart: true
      heal: sh member.sh remove && rm -rf $CHAOS_DATA/etcd && sh member.sh add > $CHAOS_DATA/flags
      every: 6s
      lasts: 2s
