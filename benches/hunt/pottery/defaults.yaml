# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with pypi-pottery-3.0.1 chaos run benches/hunt/pottery/defaults.yaml --exact -n auto
#
about: an application takes locks on three Redis servers with Pottery's Redlock
target:
  roles:
    - name: app
      run: exec python3 -m benches.hunt.pottery.app
    - name: db
      nodes: 3
      run: exec redis-server --dir $CHAOS_DATA --protected-mode no --appendonly yes --appendfsync always
      ready: Ready to accept connections
  api: lock
  client:
    http:
      acquire: POST /acquire/${key}
      release: POST /release/${key}
      renew: POST /renew/${key}
      holder: POST /holder/${key}
lease: 2s
