target:
  run: exec target/bugs/transfer
  env: [BUG]
  client:
    tcp: { get: 'GET ${key}', put: 'SET ${key} ${value}' }
    missing: no such key
    redirect: not the leader
nodes: 2
