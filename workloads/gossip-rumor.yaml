# yaml-language-server: $schema=../docs/workload.schema.json
#
# The known weakness of rumors: each node sends an update to two random others, once. Some node may never hear it, even
# if no message is lost. The fix is in gossip-anti-entropy.yaml.
#
#     chaos run workloads/gossip-rumor.yaml -n 100 --fail-fast
#
about: each update spreads as a rumor, and some nodes never hear it
target: { name: gossip, options: { variant: rumor } }
nodes: 5
clients: 3
rate: 60/s
duration: 1500ms
keys: 3

faults: []

settle: 3s
recovery: 1s
checks: [convergence, no-crash]
expect: convergence
