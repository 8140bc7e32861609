# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with xapian-debian chaos run benches/hunt/embedded/xapian-disks.yaml -n 100 --exact
#
about: commits of Xapian under kills and failing disks
target:
  run: python3 -m benches.hunt.embedded.node xapian
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
clients: 2
keys: 20
rate: 50/s
duration: 6s
recovery: 10s
swarm: false
faults:
  - kill: { every: 3s, lasts: 50ms }
  - disk: { kinds: [slow, full, broken], every: 400ms, lasts: 100ms }
