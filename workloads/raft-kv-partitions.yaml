# yaml-language-server: $schema=../docs/workload.schema.json
#
# Partitions that last longer than a failover, in all shapes. Any majority that is still connected must serve
# meanwhile. Some seeds hardly write, so that a node returns with a complete log, and could win an election.
#
#     chaos run workloads/raft-kv-partitions.yaml -n 1000 --sim
#
about: Raft nodes under long partitions, in which a connected majority must serve
target: { name: raft, options: { pre_vote: true, check_quorum: true } }   # without them, Raft does not promise it
nodes: [3, 5]
clients: 5
rate: [5/s, 150/s]
duration: 10s
keys: 3
operations: [{ get: 60, put: 40 }, { get: 99, put: 1 }]
timeouts: { attempt: 100ms, operation: 500ms }
faults:
  - partition: { every: 2s, lasts: 1500ms }
  - partition: { shapes: [leader, deaf-leader, only-leader], every: 3s, lasts: 2s }
  - kill: { victims: [one], every: 3s, lasts: 500ms }
recovery: 3s
failover: 1s        # how soon a connected majority must have a leader

variants:   # each seed samples one; its keys replace those above
  - weight: 1
  # Outages last many election timeouts, and a node that returns needs a snapshot.
  - options: { election_timeout: 90ms, heartbeat: 30ms, snapshot_every: 5, keep_entries: 0 }
    faults:
      - partition: { every: 2s, lasts: 2s }
      - partition: { shapes: [leader, deaf-leader, only-leader], every: 2500ms, lasts: 2s }
      - kill: { victims: [one], every: 4s, lasts: 2s }
      - kill: { victims: [one], when: { event: snapshot }, every: 1s, lasts: 10ms }
