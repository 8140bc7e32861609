# yaml-language-server: $schema=../../docs/workload.schema.json
about: no more than 20 pieces are sold; correct with `-- python3 store.py fixed`
target:
  run: python3 store.py
  api: counter
  client:
    http: { add: "POST /sold/${key}", read: "GET /sold/${key}" }
    refused: [409]
nodes: 1
keys: 1
faults: []
invariants:
  - { name: no overselling, check: ./not_oversold.py }
  - { name: no assertion fails, never_logged: ASSERTION FAILED }
