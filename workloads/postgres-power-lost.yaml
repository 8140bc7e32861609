# yaml-language-server: $schema=../docs/workload.schema.json
#
# With `synchronous_commit: off`, PostgreSQL responds before a commit is on the disk:
#
#     chaos run workloads/postgres-power-lost.yaml --exact --until-fail
#
about: PostgreSQL without synchronous commits loses them when it loses power
target: { name: postgres, options: { synchronous_commit: off } }
nodes: 1
clients: 5
rate: 150/s
duration: 3s
swarm: false
faults:
  - power-cut: { every: 1500ms, lasts: 300ms }
recovery: 10s
expect: linearizable
