# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with uraft-sid chaos run benches/hunt/uraft/defaults.yaml --exact -n auto
#
about: the election of SaunaFS's metadata master by uRaft, under the default faults
target:
  run: sh benches/hunt/uraft/node.sh
  peers: { each: '${ip}', separator: ' ' }
  leader: ^promote
  steps_down: ^demote
nodes: 3
checks: [one-leader, termination, no-crash]
