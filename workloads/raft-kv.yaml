# yaml-language-server: $schema=../docs/workload.schema.json
#
# A replicated key/value store on Raft, under all faults of real machines:
#
#     chaos run workloads/raft-kv.yaml -n 1000
#
about: five Raft nodes, many clients, under all faults of real machines
target:             # each seed samples one value of a list
  name: raft
  options: { election_timeout: [150ms, 90ms], heartbeat: 30ms }
nodes: 5
clients: [5, 12]
rate: 150/s         # operations of all clients together
duration: 3s        # for how long clients work and faults are injected
keys: [3, 1]
operations: { get: 40, put: 25, append: 10, cas: 20, delete: 5 }

# Each seed samples which of these are injected, how often and for how long. Without the key `faults` the
# defaults of kill, pause, links and partition apply: write `faults: []` for a run without faults.
faults:
  - kill: { victims: [one, minority, majority, all, leader], every: 900ms, lasts: 300ms }
  - kill: { victims: [majority, all], when: leadership, every: 700ms, lasts: 40ms }   # a power cut at the worst moment
  - pause: { victims: [one, minority, leader], every: 900ms, lasts: 300ms }
  - partition: { every: 900ms, lasts: 600ms }   # all shapes
  - links: { delay: 5ms, jitter: 30ms, loss: 2%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }
  - links: { reorder: 30%, hold: 400ms, every: 1s, lasts: 400ms }   # messages that outlive an election

tour: true          # at the end of some runs, each node in turn must catch up, vote and lead
recovery: 3s        # how soon after the last fault the cluster must serve again

refusals:           # any other reason is a violation
  the last change of members has not ended: busy
  the leader has committed no entry yet: transient
  the new nodes did not get the log in time: transient

variants:           # each seed samples one; its keys replace those above
  - weight: 3
  # A leader in a minority begins a change of members and serves reads, while the others elect another one.
  # Without `check_quorum` it does not step down. `pre_vote` keeps removed nodes from deposing leaders.
  - options: { members: 3, pre_vote: true, check_quorum: false, election_timeout: 90ms }
    clients: 12
    rate: 300/s
    operations: { get: 55, put: 25, reconfigure: 20 }
    timeouts: { attempt: 150ms, operation: 600ms }
    faults:
      - partition: { shapes: [halves], every: 500ms, lasts: 450ms }
      - partition: { shapes: [halves, bridge, leader], when: { event: members }, every: 600ms, lasts: 400ms }
      - kill: { victims: [leader], when: { event: members }, every: 700ms, lasts: 20ms }
      - links: { delay: 2ms, loss: 20%, reorder: 20%, hold: 200ms, every: 900ms, lasts: 500ms }
    skip_checks: [availability, leadership]
  # Clients change the members. Without `check_quorum`, a removed node may depose every leader (thesis §4.2.3).
  - weight: 2
    options: { members: [3, 4], snapshot_every: [5, 20, 200], check_quorum: true }
    operations: [{ get: 40, put: 25, cas: 20, reconfigure: 15 }, { get: 65, put: 15, reconfigure: 20 }]
    faults:
      - kill: { every: 900ms, lasts: 300ms }
      - kill: { victims: [one, leader], when: { event: members }, every: 500ms, lasts: 100ms }
      - pause: { victims: [one, leader], every: 900ms, lasts: 300ms }
      - partition: { every: 900ms, lasts: 600ms }
      - partition: { shapes: [leader, one], when: { event: members }, every: 400ms, lasts: 400ms }
      - links: { delay: 10ms, jitter: 20ms, loss: 10%, every: 900ms, lasts: 400ms }
    skip_checks: [availability, leadership]   # they count all five nodes, but only members elect a leader
  # Partitions outlast the second that `leadership` allows for a failover.
  - options: { pre_vote: true, check_quorum: true }
    rate: 60/s
    duration: 5s
    timeouts: { attempt: 150ms, operation: 500ms }
    faults: [partition: { every: 2s, lasts: 2s }]
  # Fast clients that retry early.
  - rate: 600/s
    clients: [12, 30]
    duration: 1500ms
    timeouts: { attempt: 150ms, operation: 600ms }
