# yaml-language-server: $schema=../docs/workload.schema.json
#
# Clients change the members of the cluster while nodes die and the network splits. It begins with three of five
# nodes. Each change goes through joint consensus (Raft §6).
#
about: members of a Raft cluster come and go, under kills and partitions
target:
  name: raft
  options: { members: 3, snapshot_every: [5, 20, 200], election_timeout: [60ms, 150ms], heartbeat: [20ms, 40ms] }
nodes: 5
clients: [5, 10]
rate: 100/s
duration: 5s
keys: [1, 3]

operations: [{ get: 35, put: 35, cas: 20, reconfigure: 10 }, { get: 60, put: 20, reconfigure: 20 }]

faults:
  - kill: { every: 900ms, lasts: 300ms }
  - partition: { every: 900ms, lasts: 500ms }
  - partition: { shapes: [leader, one], when: { event: members }, every: 400ms, lasts: 400ms }
  - kill: { victims: [one], when: { event: members }, every: 500ms, lasts: 100ms }
  - links: { loss: 10%, delay: 20ms, every: 900ms, lasts: 400ms }

# Not `availability` and `leadership`: they count all five nodes, but only members elect a leader.
checks: [linearizable, election-safety, leader-append-only, log-matching, leader-completeness, state-machine-safety, commit-rule, no-crash, recovery, promises, log-durability]

variants:   # each seed samples one; its keys replace those above
  - weight: 1
  # A leader in a minority begins a change and serves reads. Without `check_quorum` it does not step down.
  - options: { pre_vote: true, check_quorum: false, election_timeout: 90ms }
    clients: 12
    rate: 300/s
    operations: { get: 55, put: 25, reconfigure: 20 }
    timeouts: { attempt: 150ms, operation: 600ms }
    faults:
      - partition: { shapes: [halves], every: 500ms, lasts: 450ms }
      - partition: { shapes: [halves, bridge, leader], when: { event: members }, every: 600ms, lasts: 400ms }
      - kill: { victims: [leader], when: { event: members }, every: 700ms, lasts: 20ms }
      - links: { delay: 2ms, loss: 20%, reorder: 20%, hold: 200ms, every: 900ms, lasts: 500ms }
