target: { name: raft, mutant: ack-before-sync }
nodes: 3
clients: 2
rate: 20/s
duration: 1s
faults:
  - kill: { victims: [all], every: 600ms, lasts: 100ms }
