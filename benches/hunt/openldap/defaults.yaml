# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with openldap-sid chaos run benches/hunt/openldap/defaults.yaml --exact -n auto
#
about: entries of OpenLDAP with multi-provider replication, under the default faults
target:
  run: sh benches/hunt/openldap/node.sh
  client: python3 -m benches.hunt.openldap.client
  api: set
  version: slapd -VV
  setup:
    - run: python3 -m benches.hunt.openldap.client n1 389
  port: 389
nodes: 3
consistency: eventual
