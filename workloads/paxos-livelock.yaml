# yaml-language-server: $schema=../docs/workload.schema.json
#
# The known weakness of Paxos (Paxos Made Simple, §2.4): two proposers outbid each other for ever, and no value is
# chosen. No fault is needed: n2 only has to start its ballot before the other nodes accept n1's value. With random
# back-off a value is chosen: paxos-backoff.yaml.
#
#     chaos run workloads/paxos-livelock.yaml -n 100 --fail-fast
#
about: proposers without back-off outbid each other for ever
target: { name: paxos, options: { backoff: false } }
nodes: 3
keys: 1
network: { delay: 10ms, jitter: 1ms }
timeouts: { attempt: 5s, operation: 5s }

steps:
  - submit: { count: 1, to: n1 }
  - wait: 10ms
  - submit: { count: 1, to: n2 }
  - wait: 500ms

recovery: 2s
checks: [one-value, progress, no-crash]
expect: progress
