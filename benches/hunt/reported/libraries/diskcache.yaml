# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses the queues of DiskCache
target:
  run: python3 -m benches.hunt.reported.libraries.diskcache_app
  api: queue
  client: { http: { enqueue: 'POST /enqueue/${key}', dequeue: 'POST /dequeue/${key}', ack: 'POST /ack/${key}' } }
nodes: 1
