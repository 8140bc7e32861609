# yaml-language-server: $schema=../../docs/workload.schema.json
about: a server in Python with an HTTP interface, and a bug
target:
  run: python3 examples/your-server/server.py
  client: { http: { get: "GET /${key}", put: "PUT /${key}" } }
nodes: 3
faults: []
expect: linearizable
