about: A store whose bug is in code that its default settings never reach
target:
  run: python3 store.py 100000
  client:
    tcp: { get: '${key}', put: '${key} ${value}' }
    missing: none
nodes: 1
