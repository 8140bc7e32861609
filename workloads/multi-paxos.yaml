# yaml-language-server: $schema=../docs/workload.schema.json
#
# A key/value store on Multi-Paxos, under kills, pauses, partitions and bad links.
#
about: three or five nodes replicate a key/value store, and leaders change
target: multi-paxos
nodes: [3, 5]
clients: 5
rate: 150/s
duration: 3s
keys: 3

faults:
  - kill: { victims: [one, minority, majority, all, leader], every: 900ms, lasts: 200ms }
  - pause: { victims: [one, leader], every: 900ms, lasts: 300ms }
  - partition: { every: 900ms, lasts: 500ms }
  - links: { delay: 2ms, jitter: 20ms, loss: 5%, duplicate: 10%, reorder: 20%, hold: 60ms, every: 700ms, lasts: 500ms }

recovery: 3s        # how soon after the last fault the cluster must serve again
tour: true

variants:           # each seed samples one; its keys replace those above, and it samples one value of each list
  - weight: 1
  # Kills during elections.
  - weight: 2
    options: { patience: [150ms, 90ms] }
    clients: [5, 12]
    keys: [3, 1]
    faults:
      - kill: { every: 900ms, lasts: 200ms }
      - kill: { victims: [majority, all], when: leadership, every: 700ms, lasts: 40ms }
      - kill: { victims: [one, majority], when: election, every: 700ms, lasts: 20ms }
      - pause: { victims: [one, leader], every: 900ms, lasts: 300ms }
      - partition: { every: 900ms, lasts: 500ms }
      - links: { delay: 2ms, jitter: 20ms, loss: 5%, duplicate: 10%, reorder: 20%, hold: 60ms, every: 700ms, lasts: 500ms }
      - links: { reorder: 30%, hold: 400ms, every: 1s, lasts: 400ms }
  # Messages outlive quick restarts and ballots, and candidates and new leaders are cut off.
  - weight: 4
    options: { patience: 90ms }
    nodes: [3, 3, 3, 5]
    clients: [5, 12]
    timeouts: { attempt: 150ms, operation: 600ms }
    faults:
      - links: { reorder: 50%, hold: 400ms, duplicate: 10%, every: 500ms, lasts: 500ms }
      - links: { reorder: 80%, hold: 700ms, loss: 20%, every: 600ms, lasts: 500ms }
      - slow-link: { victims: [one, leader], delay: 200ms, every: 600ms, lasts: 400ms }
      - kill: { victims: [one, leader, leader, all], every: 300ms, lasts: 20ms }
      - partition: { shapes: [leader, one, deaf-leader], every: 400ms, lasts: 250ms }
      - partition: { when: election, every: 500ms, lasts: 250ms }
      - partition: { shapes: [leader], when: leadership, every: 400ms, lasts: 250ms }
  # Fast clients that retry early.
  - rate: 600/s
    clients: [12, 30]
    duration: 1500ms
    timeouts: { attempt: 150ms, operation: 600ms }
