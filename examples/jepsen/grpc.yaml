about: etcd through an interactive gRPC client
target:
  run: sh etcd.sh
  peers: '${id}=http://${ip}:2380'
  leader: 'became leader at term (\d+)'
  client:
    console: true
    command:
      get: { request: '/usr/bin/python3 console.py ${address}', input: 'get ${key}' }
      put: { request: '/usr/bin/python3 console.py ${address}', input: 'put ${key} ${value}' }
    missing: no such key
nodes: 3
