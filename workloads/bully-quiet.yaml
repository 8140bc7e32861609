# yaml-language-server: $schema=../docs/workload.schema.json
#
# The classic Bully without faults. It does not promise one leader at a time: on a busy machine a node that
# starts late gets no response in time and elects itself.
#
about: five nodes of the plain Bully, no faults
target: { name: bully, options: { variant: plain } }
nodes: 5
clients: 5
rate: 150/s
duration: 1500ms
keys: 3
faults: []
settle: 500ms
recovery: 1s
leader_changes: 0       # per minute
checks: [agreement, validity, termination, stability, no-crash, recovery]
