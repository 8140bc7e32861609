# yaml-language-server: $schema=../../docs/workload.schema.json
about: no order is charged twice; correct with `-- python3 store.py fixed`
target:
  run: python3 store.py
  api: set
  client:
    http: { add: "POST /charges/${key}", read: "GET /charges/${key}" }
    headers: { Idempotency-Key: "${request_id}" }
nodes: 1
rate: 60/s
retries: 2
swarm: false
faults:
  - pause: { lasts: 600ms }
