# yaml-language-server: $schema=../docs/workload.schema.json
#
# A voter repeats its vote for the same candidate, because its first response may be lost. Here 70% of all
# messages are lost. TCP stalls under that, so this workload is for the simulator alone.
#
#     chaos run workloads/raft-votes-again.yaml -n 1000 --sim
#
about: leaders are elected quickly although most messages are lost, because votes are repeated
modes: [sim]
target: { name: raft, options: { pre_vote: false, election_timeout: 400ms, heartbeat: 10ms } }
nodes: 3
duration: 36s
steps:
  - links: { loss: 70% }
  - repeat:
      times: 20
      steps:
        - await-leader: { within: 10s, as: first }
        - submit: { count: 1 }
        - agree: 10s
        - kill: { nodes: [first] }
        - await-leader: { within: 10s }
        - start: { nodes: [first] }
