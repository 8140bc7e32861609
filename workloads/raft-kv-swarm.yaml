# yaml-language-server: $schema=../docs/workload.schema.json
#
# Each seed samples a configuration, a mix of operations and some of many faults. Bugs that one configuration never
# shows appear in another within a few runs.
#
#     chaos run workloads/raft-kv-swarm.yaml -n 1000 --sim
#
about: Raft in many configurations, each with some of many faults
target:
  name: raft
  options:
    pre_vote: [true, false]
    election_timeout: [50ms, 150ms]
    heartbeat: [15ms, 40ms]
    snapshot_every: [5, 10, 200]
    keep_entries: [0, 2]
    max_inflight: [1, 16]
nodes: [3, 3, 5]
clients: [5, 12]
rate: [100/s, 400/s]
duration: 10s
keys: [1, 3]
operations: [{ get: 60, put: 40 }, { get: 30, put: 40, cas: 30 }]
timeouts: { attempt: 150ms, operation: 1s }
faults:
  - kill: { victims: [one, minority, majority, all, leader], every: 600ms, lasts: 200ms }
  - kill: { victims: [one, majority, all], when: election, every: 400ms, lasts: 20ms }
  - kill: { victims: [majority, all], when: leadership, every: 400ms, lasts: 20ms }
  - kill: { victims: [one, majority], when: { event: vote }, every: 300ms, lasts: 5ms }   # before or after the vote is on disk
  - kill: { victims: [one], when: { event: snapshot }, every: 300ms, lasts: 5ms }
  - pause: { victims: [one, minority, leader], every: 500ms, lasts: 300ms }
  - partition: { every: 600ms, lasts: 400ms }
  - partition: { shapes: [leader, one], every: 350ms, lasts: 300ms }
  - links: { delay: 5ms, jitter: 30ms, loss: 2%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }
  - links: { reorder: 30%, hold: 400ms, duplicate: 10%, every: 500ms, lasts: 300ms }
  - links: { jitter: 200ms, loss: 10%, duplicate: 10%, reorder: 10%, hold: 600ms, every: 800ms, lasts: 500ms }
  - disk: { victims: [majority, all], kinds: [slow], sync: 40ms, every: 400ms, lasts: 300ms }   # so that more data is lost in kills
recovery: 3s
failover: 1500ms     # messages are held back for up to 800 ms
tour: true
