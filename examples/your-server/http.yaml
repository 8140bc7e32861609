# yaml-language-server: $schema=../../docs/workload.schema.json
#
#     chaos run examples/your-server/http.yaml --until-fail
#
about: a server in Python with an HTTP interface, and a bug
target:
  run: python3 examples/your-server/server.py
  client: { http: { get: "GET /${key}", put: "PUT /${key}" } }
nodes: 3
faults: []
expect: linearizable
