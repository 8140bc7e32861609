target: raft
nodes: 3
duration: 500ms
