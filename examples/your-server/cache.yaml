# yaml-language-server: $schema=../../docs/workload.schema.json
#
#     chaos run examples/your-server/cache.yaml --exact --until-fail
#
about: one server in Python whose threads have a race, which exact runs find
target:
  run: python3 examples/your-server/cache.py
  client: { http: { get: "GET /${key}", put: "PUT /${key}" } }
nodes: 1
rate: 200/s
keys: 2
faults: []
expect: linearizable
