# yaml-language-server: $schema=../../docs/workload.schema.json
#
# The notebook starts as soon as a node's etcd leads, and stops when the node learns that it leads no more. A leader that was cut
# off or paused learns that too late.
#
#     chaos run examples/follow-leader/two-notebooks.yaml -n 20
#
about: the same service without a lease, so that there are sometimes two
target:
  run: TRUST_ELECTION=yes exec python3 examples/follow-leader/supervisor.py
  client: { http: { get: "GET /notes/${key}", put: "PUT /notes/${key}", who: "GET /who" } }
  leader: notebook (\d+) opens
  patience: 30s
nodes: 3
rate: 50/s
duration: 18s
operations: { get: 20, put: 20, who: 60 }
faults:
  - partition: { shapes: [leader], every: 6s, lasts: 4s, when: anytime }
swarm: false
recovery: 10s
expect: one-leader
