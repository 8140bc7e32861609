# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with pypi-chromadb-1.5.9 chaos run benches/hunt/chroma/defaults.yaml --exact -n auto
#
about: a single Chroma server stores a document for each key
target:
  # The command `chroma` calls the same function, after it has imported the whole Python client.
  run: >-
    ANONYMIZED_TELEMETRY=False exec python3 -c 'import sys, chromadb_rust_bindings as chroma; chroma.cli(sys.argv)'
    run --path $CHAOS_DATA --host $CHAOS_IP --port $CHAOS_PORT
  setup:
    - request: 'POST /api/v2/tenants/default_tenant/databases/default_database/collections {"name": "notes"}'
      capture: { notes: /id }
  client:
    http:
      get:
        request: 'POST /api/v2/tenants/default_tenant/databases/default_database/collections/${notes}/get {"ids": ["${key}"]}'
        value: /documents/0
      put: >-
        POST /api/v2/tenants/default_tenant/databases/default_database/collections/${notes}/upsert
        {"ids": ["${key}"], "documents": ["${value}"], "embeddings": [[1, 2]]}
    missing: '"ids":\[\]'
nodes: 1
default_faults: thorough
