# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with vault-2.0.1 chaos run benches/hunt/vault/disks.yaml -n 100
#
about: secrets of Vault while power and disks fail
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
  - power-cut: { every: 15s }
  - disk: { kinds: [slow, full, broken], victims: [one, majority, all], every: 5s }
