# yaml-language-server: $schema=../docs/workload.schema.json
#
# The fix for the weakness in paxos-livelock.yaml: a proposer that was outbid waits for a random time, so that the
# other one can end its ballot.
#
about: proposers that back off get a value chosen
target: { name: paxos, options: { backoff: true } }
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
