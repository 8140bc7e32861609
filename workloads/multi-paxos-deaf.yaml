# yaml-language-server: $schema=../docs/workload.schema.json
#
# A leader that hears nothing, but is still heard. The other nodes get its heartbeats, so they elect no other leader,
# and nothing is chosen while the partition lasts. Raft's leaders step down in that case (CheckQuorum, thesis §6.2).
# Over TCP a leader without acknowledgements soon falls silent too, so only the simulator shows it.
#
#     chaos run workloads/multi-paxos-deaf.yaml -n 20 --sim
#
about: a Multi-Paxos leader that hears nothing stops the cluster
modes: [sim]
target: multi-paxos
nodes: 5
clients: 5
rate: 20/s
duration: 5s
keys: 3
timeouts: { attempt: 100ms, operation: 500ms }
swarm: false
faults:
  - partition: { shapes: [deaf-leader], every: 2s, lasts: 3s }
failover: 1s        # how soon a connected majority must have a leader
checks: [linearizable, one-value, state-machine-safety, no-hole, no-crash, recovery, availability]
expect: availability
