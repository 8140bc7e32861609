target:
  run: exec target/bugs/compaction
  env: [BUG]
  client:
    tcp: { get: 'GET ${key}', put: 'SET ${key} ${value}' }
    missing: no such key
nodes: 1
default_faults: thorough
