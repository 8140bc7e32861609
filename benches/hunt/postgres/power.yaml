# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with postgresql-18.6 chaos run benches/hunt/postgres/power.yaml -n 200 --exact
#
about: one PostgreSQL server that loses power again and again
target: postgres
nodes: 1
rate: 60/s
duration: 3s
recovery: 20s
swarm: false
faults:
  - power-cut: { every: 1500ms, lasts: 300ms }
