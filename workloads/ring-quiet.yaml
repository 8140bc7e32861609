# yaml-language-server: $schema=../docs/workload.schema.json
#
# An election on a ring without faults.
#
about: the plain ring, no faults
target: { name: ring, options: { variant: plain } }
nodes: 5
clients: 3
rate: 60/s
duration: 2500ms
keys: 1

faults: []

settle: 2s      # how long after the last fault elections may continue
recovery: 1s
checks: [agreement, validity, termination, no-crash, recovery]
