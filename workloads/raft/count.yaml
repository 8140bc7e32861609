# yaml-language-server: $schema=../../docs/workload.schema.json
about: few messages are sent, both for ten commands and when idle
target: raft
nodes: 3
steps:
  - await-leader: { within: 5s }
  - agree: 2s
  - count
  - repeat:
      times: 10
      steps:
        - submit: { count: 1, to: leader }
        - committed: 2s
  - agree: 2s
  - messages: { most: 90 }    # a request and a response for (10 + 1 + 3) x 3, and some heartbeats
  - count
  - wait: 1s
  - messages: { most: 120 }   # sixty requests and their responses
