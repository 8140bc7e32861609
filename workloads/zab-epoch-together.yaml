# yaml-language-server: $schema=../docs/workload.schema.json
#
# The fix for the bug in zab-epoch.yaml: a follower stores the new epoch together with the history.
#
about: a follower stores the epoch together with the history, and no write is lost
target: { name: zab }
nodes: 5
clients: 5
rate: 100/s
duration: 4s
keys: 3

swarm: false
faults:
  - kill: { victims: [one, majority, all], every: 400ms, lasts: 150ms }
  - partition: { every: 600ms, lasts: 300ms }

checks: [leader-completeness, linearizable, recovery]
