# yaml-language-server: $schema=../../docs/workload.schema.json
#
# Needs `apt install postgresql python3-psycopg2`.
#
#     chaos run examples/shop/shop-lost.yaml -n 6
#
about: two app servers overwrite the changes of each other in one database
target:
  roles:
    - name: app
      nodes: 2
      run: /usr/bin/python3 examples/shop/app.py
    - name: db
      run: sh examples/shop/db.sh
      ready: ready to accept connections
      user: ordinary
      faults: [kill, links]
  api: set
  client:
    http:
      add: PUT /carts/${key}/${value}
      remove: DELETE /carts/${key}/${value}
      list: GET /carts/${key}
    value: /items
  patience: 30s
duration: 2500ms    # a longer history of a set with many unknown outcomes may stay undecided
recovery: 10s
faults:
  - kill: { victims: [one], every: 2s }
  - pause: {}
  - links: { delay: 5ms }
expect: linearizable
