"""Serves one file queue of persist-queue."""

import os

from persistqueue import Empty, Queue

from benches.hunt.reported.libraries.serve import serve

# The library renames its temporary files into the queue's directory, so both must be on one file system.
queue = Queue(os.environ["CHAOS_DATA"], tempdir=os.environ["CHAOS_DATA"])


def enqueue(_: str, value: str) -> None:
    queue.put(value)


def dequeue(_: str) -> str | None:
    try:
        return str(queue.get_nowait())
    except Empty:
        return None


def ack(_key: str, _value: str) -> None:
    queue.task_done()


serve(enqueue, dequeue, ack)
