# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with vault-2.0.1 chaos run benches/hunt/vault/network.yaml -n 100
#
about: secrets of Vault under kills, pauses, partitions and wrong clocks
target:
  run: sh benches/hunt/vault/node.sh
  client: python3 -m benches.hunt.vault.client
  version: vault version
  ready: unsealed by the operator
  leader: entering leader state
  patience: 60s
nodes: 3
clients: 3
keys: 10
rate: 15/s
duration: 30s
timeouts: { attempt: 1s, operation: 2s }
recovery: 90s
swarm: false
faults:
  - kill: { every: 15s }
  - pause: { every: 10s, lasts: 2s }
  - partition: { every: 8s, lasts: 3s }
  - clock: { every: 5s }
