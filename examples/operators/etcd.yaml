about: etcd is compacted, backed up, given a new leader and a new member, and upgraded
target:
  run: sh etcd.sh "$OLD"
  upgrade: sh etcd.sh "$NEW"
  env: [OLD, NEW]
  peers: ['${id}=http://${ip}:2380', '${ip}:${port}']
  leader: 'became leader at term (\d+)'
  terminal: false
  client: python3 -S client.py
nodes: 3
default_faults: basic
faults:
  - command: { run: sh admin.sh compact }
  - command: { run: sh admin.sh backup }
  - command: { run: sh admin.sh transfer, victims: [leader] }
  - command: { run: sh admin.sh remove, restart: true, heal: sh admin.sh add, every: 10s }
  - upgrade: { graceful: true }
