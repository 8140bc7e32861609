# yaml-language-server: $schema=../docs/workload.schema.json
#
# Many reads of one key while leaders are paused or isolated and messages are late. A stale read shows a leader
# that responds although another one was elected.
#
#     chaos run workloads/raft-kv-reads.yaml -n 1000 --sim
#
about: three Raft nodes, many reads, leaders that do not notice their successors
target:
  name: raft
  options:
    election_timeout: 50ms
    heartbeat: 20ms
    snapshot_every: 5
    keep_entries: 0
    pre_vote: [true, false]
    check_quorum: [true, false]
nodes: 3
clients: 12
rate: 600/s
duration: 10s
keys: 1
operations: { get: 60, put: 40 }
timeouts: { attempt: 100ms, operation: 1s }
faults:
  - pause: { victims: [leader, one], every: 350ms, lasts: 250ms }
  - partition: { shapes: [leader, one], every: 350ms, lasts: 300ms }
  - partition: { shapes: [leader], every: 400ms, lasts: 500ms }
  - links: { reorder: 30%, hold: 400ms, duplicate: 10%, every: 500ms, lasts: 300ms }
  - links: { reorder: 50%, hold: 1s, every: 500ms, lasts: 400ms }
  - kill: { victims: [one, majority, all, leader], every: 500ms, lasts: 50ms }
  - kill: { victims: [one], when: { event: follower }, every: 300ms, lasts: 5ms }   # a deposed leader, while it catches up
recovery: 3s
failover: 2s        # messages are held back for up to 1 s
