# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with urllib3-future-2.14.901 chaos run benches/hunt/http/resend.yaml --exact --until-fail
#
# urllib3.future 2.14.902 has the fix.
about: urllib3.future resends a POST whose response was lost, so it counts twice
target:
  run: python3 -m benches.hunt.http.counter
  client: python3 -m benches.hunt.http.driver
  api: counter
  version: python3 -c 'import urllib3_future; print("urllib3.future", urllib3_future.__version__)'
nodes: 1
clients: 2
keys: 1
rate: 30/s
duration: 3s
timeouts: { attempt: 1s, operation: 1s }
swarm: false
faults:
  - reset: { every: 500ms, lasts: 300ms }
expect: linearizable
