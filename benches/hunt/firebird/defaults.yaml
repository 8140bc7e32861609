# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with firebird-sid,pypi-firebirdsql-1.5.0 chaos run benches/hunt/firebird/defaults.yaml --exact -n auto
#
about: a Firebird server with forced writes stores a row for each key
target:
  run: exec sh benches/hunt/firebird/node.sh
  client: python3 -m benches.hunt.firebird.client
nodes: 1
default_faults: thorough
