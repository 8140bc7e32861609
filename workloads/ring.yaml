# yaml-language-server: $schema=../docs/workload.schema.json
#
# An election on a ring in which participants start again if the token is lost. There is no quorum, so there may be
# two leaders for a while. Elections must end well once the network is whole.
#
about: five nodes on a ring, under kills, pauses and partitions
target: { name: ring, options: { variant: retry } }
nodes: 5
clients: 3
rate: 60/s
duration: 2500ms
keys: 1

faults:
  - kill: { every: 700ms, lasts: 300ms }
  - pause: { every: 900ms, lasts: 300ms }
  - partition: { every: 900ms, lasts: 500ms }

settle: 2s      # how long after the last fault elections may continue
recovery: 1s
checks: [agreement, validity, termination, no-crash, recovery]
