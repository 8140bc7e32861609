# yaml-language-server: $schema=../docs/workload.schema.json
#
# The fix for the weakness in multicast-arrival.yaml, on the same slow network: an answer that arrives too early waits
# in the hold-back queue for its question.
#
about: an answer that arrives before its question waits for it
target: { name: multicast, options: { order: causal } }
nodes: 5
clients: 5
rate: 100/s
duration: 1500ms
keys: 1
network: { delay: 5ms, jitter: 60ms }

faults: []

settle: 3s
recovery: 1s
checks: [causal-order, delivery, no-crash, recovery]
