# yaml-language-server: $schema=../docs/workload.schema.json
#
# A replicated key/value store on Raft, under all faults of real machines:
#
#     chaos run workloads/raft-kv.yaml -n 1000
#
about: five Raft nodes, many clients, under all faults of real machines
target:             # each seed draws one value of a list
  name: raft
  options: { election_timeout: [150ms, 90ms], heartbeat: 30ms }
nodes: 5
clients: [5, 12]
rate: 150/s         # operations of all clients together
duration: 3s        # for how long clients work and faults strike
keys: [3, 1]
operations: { get: 40, put: 25, append: 10, cas: 20, delete: 5 }

# Each seed draws which of these strike in its run, how often and for how long. Without the key `faults` the
# defaults of kill, pause, links and partition strike: write `faults: []` for a run without faults.
faults:
  - kill: { victims: [one, minority, majority, all, leader], every: 900ms, lasts: 300ms }
  - kill: { victims: [majority, all], when: leadership, every: 700ms, lasts: 40ms }   # a power cut at the worst moment
  - pause: { victims: [one, minority, leader], every: 900ms, lasts: 300ms }
  - partition: { every: 900ms, lasts: 600ms }   # all shapes
  - links: { delay: 5ms, jitter: 30ms, loss: 2%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }
  - links: { reorder: 30%, hold: 400ms, every: 1s, lasts: 400ms }   # messages that outlive an election

tour: true          # at the end of some runs, each node in turn must catch up, vote and lead
recovery: 3s        # how soon after the last fault the cluster must serve again
