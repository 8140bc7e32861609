# yaml-language-server: $schema=../docs/workload.schema.json
#
# Bully elections with a quorum. The leader hands out locks with fencing tokens. bully-split.yaml and
# bully-flap.yaml show what other variants get wrong.
#
about: five Bully nodes with quorum, under all faults of real machines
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
