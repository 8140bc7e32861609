# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with mosquitto-sid chaos run benches/hunt/mosquitto/defaults.yaml --exact -n auto
#
about: Mosquitto keeps retained messages in SQLite
target:
  run: exec sh benches/hunt/mosquitto/node.sh
  client: python3 -m benches.hunt.mosquitto.client
nodes: 1
default_faults: thorough
# The plugin commits once a second, which is the shortest period that it documents.
may_lose: 2s
