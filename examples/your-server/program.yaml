# yaml-language-server: $schema=../../docs/workload.schema.json
#
#     chaos run examples/your-server/program.yaml --until-fail
#
about: the same server with a client program
target:
  run: python3 examples/your-server/server.py
  client: python3 examples/your-server/client.py
  patience: 60s       # many programs start at once
nodes: 3
faults: []
expect: linearizable
