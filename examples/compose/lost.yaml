# yaml-language-server: $schema=../../docs/workload.schema.json
#
#     chaos run examples/compose/lost.yaml -n 10
#
about: notes are lost when Redis restarts
target:
  compose: compose.yaml    # with `[compose.yaml, durable.yaml]` none is lost
  service: web
  client: { http: { get: "GET /notes/${key}", put: "PUT /notes/${key}" } }
expect: linearizable
