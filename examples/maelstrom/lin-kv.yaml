# A node that was written for Maelstrom, with kills and a disk that survives them:
#
#     chaos run examples/maelstrom/lin-kv.yaml -n 10
#
target:
  run: python3 examples/maelstrom/lin_kv.py
  client: maelstrom
nodes: 3
faults:
  - kill: {}
  - partition: {}
recovery: 10s
