"""The producer of an RQ application, or with the argument `worker` its worker, which runs jobs without a fork."""

import sys

from redis import Redis
from rq import Queue, SimpleWorker

from benches.hunt.reported.libraries import jobs

queue = Queue(connection=Redis.from_url(jobs.BROKER))

if sys.argv[1:] == ["worker"]:
    SimpleWorker([queue], connection=queue.connection).work(logging_level="WARNING")
else:
    jobs.produce(lambda name, value: queue.enqueue(jobs.save, name, value))
