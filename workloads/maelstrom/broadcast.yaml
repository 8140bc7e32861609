# yaml-language-server: $schema=../../docs/workload.schema.json
#     chaos run workloads/maelstrom/broadcast.yaml -- ./my-node
about: nodes for Maelstrom spread messages, although links are cut
target:
  client: maelstrom
  api: broadcast
  options: { topology: grid } # or line, tree, tree3, tree4, total
duration: 3s
rate: 50/s
faults:
  - partition: { every: 1500ms, lasts: 1s }
  # Kills are for nodes that write to $CHAOS_DATA before they respond.
  # - kill: { every: 2s, lasts: 500ms }
swarm: false
recovery: 10s
