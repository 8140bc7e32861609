# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with pg-auto-failover-sid chaos run benches/hunt/pg_auto_failover/defaults.yaml --exact -n auto
#
about: rows of PostgreSQL with pg_auto_failover and synchronous replication, under the default faults
target:
  roles:
    - { name: db, nodes: 3, run: unshare --mount sh benches/hunt/pg_auto_failover/node.sh postgres, port: 5432 }
    - { name: monitor, run: unshare --mount sh benches/hunt/pg_auto_failover/node.sh monitor, ready: ready to serve|Contacting the monitor to LISTEN }
  client: python3 -m benches.hunt.pg_auto_failover.client
  version: pg_autoctl version
  patience: 120s
  setup:
    - run: python3 -m benches.hunt.pg_auto_failover.client setup
