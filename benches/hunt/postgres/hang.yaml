# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with postgresql-18.6 chaos run benches/hunt/postgres/hang.yaml --exact --until-fail
#
about: a server whose recovery from a crash fails neither restarts nor ends
target: postgres
nodes: 1
clients: 1
rate: 20/s
duration: 1s
recovery: 10s
swarm: false
faults:
  - disk: { kinds: [broken], every: 300ms, lasts: 1s }
expect: recovery
