# yaml-language-server: $schema=../../../../docs/workload.schema.json
about: an application that uses the file queue of persist-queue
target:
  run: exec python3 -m benches.hunt.reported.aside.persist_queue_app
  api: queue
  client: { http: { enqueue: POST /enqueue/jobs, dequeue: POST /dequeue/jobs, ack: POST /ack/jobs } }
nodes: 1
# The library does not redeliver the messages of a consumer that has died.
checks: [recovery, no-crash]
