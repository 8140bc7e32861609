# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with pypi-dbos-3.9.0 chaos run benches/hunt/dbos/defaults.yaml --exact -n auto
#
about: each workflow that DBOS has accepted runs to completion
target:
  roles:
    - name: app
      run: exec python3 -m benches.hunt.dbos.app
    - name: db
      run: sh benches/hunt/reported/libraries/postgres.sh
      ready: ready to accept connections
      user: ordinary
  client:
    http:
      submit: POST /submit/orders
      confirm: { request: 'POST /confirm/orders', until: SUCCESS }
