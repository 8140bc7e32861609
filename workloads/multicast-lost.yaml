# yaml-language-server: $schema=../docs/workload.schema.json
#
# Vector clocks alone are not enough on links that lose messages: each message that follows a lost one waits in the
# hold-back queue forever. The fix is in multicast-found.yaml.
#
#     chaos run workloads/multicast-lost.yaml -n 20 --fail-fast
#
about: a lost message blocks all that follow it
target: { name: multicast, options: { order: causal, retransmit: false } }
nodes: 5
clients: 5
rate: 100/s
duration: 1500ms
keys: 1
network: { delay: 1ms, jitter: 5ms, loss: 2% }

swarm: false
faults:
  - kill: { victims: [one], every: 400ms, lasts: 200ms }     # real processes use TCP, which hides the loss

settle: 3s
recovery: 1s
checks: [causal-order, delivery, no-crash]
expect: delivery
