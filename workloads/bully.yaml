# yaml-language-server: $schema=../docs/workload.schema.json
#
# Bully elections with a quorum. The leader hands out locks with fencing tokens. bully-split.yaml and
# bully-flap.yaml show what other variants get wrong.
#
about: three or five Bully nodes with quorum, under all faults of real machines
target: { name: bully, options: { variant: quorum } }
nodes: 5
clients: 5
rate: 150/s
duration: 2500ms
keys: 3

faults:
  - kill: { every: 900ms, lasts: 300ms }
  - pause: { every: 900ms, lasts: 300ms }
  - partition: { every: 900ms, lasts: 600ms }
  - links: { delay: 5ms, jitter: 20ms, loss: 2%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }

settle: 2s      # how soon after the last fault elections must be over
recovery: 1s
checks: [linearizable, election-safety, one-leader, agreement, validity, termination, no-crash, recovery, promises]

variants:       # each seed samples one; its keys replace those above, and it samples one value of each list
  - weight: 1
  # Kills during elections. At the end of some runs, each node in turn must catch up, promise and lead.
  - weight: 2
    options: { patience: [150ms, 90ms], heartbeat: 30ms }
    nodes: [3, 5]
    clients: [5, 12]
    keys: [3, 1]
    tour: true
    faults:
      - kill: { every: 900ms, lasts: 300ms }
      - kill: { victims: [majority, all], when: leadership, every: 700ms, lasts: 40ms }
      - kill: { victims: [one, majority], when: election, every: 700ms, lasts: 20ms }
      - pause: { every: 900ms, lasts: 300ms }
      - partition: { every: 900ms, lasts: 600ms }
      - links: { delay: 5ms, jitter: 20ms, loss: 2%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }
      - links: { reorder: 30%, hold: 400ms, every: 1s, lasts: 400ms }
  # Messages outlive quick restarts and elections, and the next leader is soon cut off.
  - weight: 4
    options: { patience: [150ms, 90ms], heartbeat: 30ms }
    nodes: [3, 3, 5]
    clients: [5, 12]
    keys: [3, 1]
    timeouts: { attempt: 150ms, operation: 600ms }
    faults:
      - links: { reorder: 30%, hold: 300ms, duplicate: 10%, every: 500ms, lasts: 500ms }
      - links: { reorder: 50%, hold: 600ms, every: 600ms, lasts: 300ms }
      - kill: { victims: [one, leader, all], every: 400ms, lasts: 20ms }
      - kill: { victims: [one, majority], when: leadership, every: 400ms, lasts: 20ms }
      - pause: { victims: [leader], every: 700ms, lasts: 250ms }
      - partition: { shapes: [leader, one], every: 600ms, lasts: 300ms }
      - partition: { shapes: [leader, bridge], when: leadership, every: 600ms, lasts: 400ms }
  # Fast clients that retry early.
  - nodes: [3, 5]
    rate: 600/s
    clients: [12, 30]
    duration: 1500ms
    timeouts: { attempt: 150ms, operation: 600ms }
