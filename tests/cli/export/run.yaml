# The stored run in `run` is a shrunk stale read, plus what an export must convert: each kind of operation,
# overlapping operations and faults, and messages to a dead node. This command makes it again:
# chaos run run.yaml --sim --seed 1 --no-shrink
name: raft-kv
target: { name: raft, mutant: deposed-leader-read }
nodes: 3
checks: [linearizable]
steps:
  - send: { op: put, key: k3, value: "1" }
  - send: { op: cas, key: k3, value: ["1", "2"] }
  - send: { op: append, key: k2, value: "4,", wait: false }
  - send: { op: cas, key: k3, value: ["1", "3"] }
  - send: { op: delete, key: k3 }
  - inject: { fault: { links: { delay: 1ms } }, as: slow }
  - send: { op: get, key: k3 }
  - inject: { fault: { partition: { shapes: [one] } }, nodes: [leader], as: old }
  - await: { for: leader, not: [old], within: 10s }
  - end: slow
  - send: { op: put, key: k1, value: "5", not: [old] }
  - send: { op: get, key: k1, to: old }
  - end: old
  - inject: { fault: { kill: {} }, nodes: [follower] }
  - send: { op: put, key: k1, value: "6" }
  - send: { op: put, key: k3, value: "7" }
