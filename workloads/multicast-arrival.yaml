# yaml-language-server: $schema=../docs/workload.schema.json
#
# Without causal order: a message takes 5 to 65 ms, and nodes deliver it on arrival. So an answer may
# overtake its question. The fix is in multicast-causal.yaml.
#
#     chaos run workloads/multicast-arrival.yaml -n 20 --fail-fast
#
about: nodes deliver messages on arrival, and an answer overtakes its question
target: { name: multicast, options: { order: none } }
nodes: 5
clients: 5
rate: 100/s
duration: 1500ms
keys: 1
network: { delay: 5ms, jitter: 60ms }

faults: []

settle: 3s
recovery: 1s
checks: [causal-order, delivery, no-crash]
expect: causal-order
