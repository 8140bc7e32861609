# yaml-language-server: $schema=../../../docs/workload.schema.json
#
# An answer of the leader that arrives late removes decided entries of omnipaxos 0.2.4. See
# docs/findings/omnipaxos-late-sync.md.
#
#     cargo run --release -p chaos-crates -- run targets/crates/workloads/omnipaxos-late-sync.yaml --until-fail --sim
#
about: omnipaxos loses decided entries if an answer of the leader is late
target: omnipaxos
nodes: 3
clients: 5
rate: 150/s
duration: 3s
keys: 3

faults:
  - links: { delay: 5ms, jitter: 20ms, loss: 5%, duplicate: 50%, reorder: 20%, hold: 400ms, every: 300ms, lasts: 250ms }

checks: [state-machine-safety]
expect: state-machine-safety
