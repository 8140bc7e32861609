# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: a key/value store on PySyncObj
target:
  run: exec python3 -m benches.hunt.reported.replicated.syncobj
  peers: '${ip}:${peer_port}'
  client: { http: { get: 'GET /${key}', put: 'PUT /${key}' } }
  leader: 'leader in term (\d+)'
  patience: 30s
nodes: 3
