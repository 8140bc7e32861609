# yaml-language-server: $schema=../../docs/workload.schema.json
#
# Needs `apt install postgresql python3-psycopg2`.
#
#     chaos run examples/orders/fixed.yaml -n 10 --fail-fast
#
about: a shop whose worker claims and charges in one transaction loses no order
target:
  roles:
    - { name: web, run: /usr/bin/python3 examples/orders/web.py }
    - { name: worker, run: /usr/bin/python3 examples/orders/worker.py fixed }
    - { name: db, run: sh examples/orders/db.sh, ready: ready to accept connections, user: ordinary }
  setup:
    - run: psql -h db -U postgres -v ON_ERROR_STOP=1 -f examples/orders/schema.sql
    - 'POST /users {"name": "test", "password": "test"}'
    - { request: 'POST /login {"name": "test", "password": "test"}', capture: { token: /access_token } }
  client:
    headers: { Authorization: 'Bearer ${token}' }
    http:
      submit: 'POST /orders {"note": "${value}"}'
      confirm: { request: 'GET /orders/${id}', until: { /status: paid } }
  patience: 30s
recovery: 10s
