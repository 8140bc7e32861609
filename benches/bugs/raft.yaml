target:
  run: exec target/bugs/raft
  env: [BUG]
  leader: 'became leader in term (\d+)'
  client:
    tcp: { get: 'GET ${key}', put: 'SET ${key} ${value}' }
    missing: no such key
    redirect: not the leader
nodes: 3
