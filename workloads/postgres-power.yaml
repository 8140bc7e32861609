# yaml-language-server: $schema=../docs/workload.schema.json
#
# PostgreSQL responds when a commit is on the disk, so a power cut loses nothing:
#
#     chaos run workloads/postgres-power.yaml --exact -n 100
#
about: one PostgreSQL server that loses power again and again
target: postgres
nodes: 1
clients: 5
rate: 150/s
duration: 3s
swarm: false
faults:
  - power-cut: { every: 1500ms, lasts: 300ms }
recovery: 10s
