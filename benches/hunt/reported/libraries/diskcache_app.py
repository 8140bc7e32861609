"""Serves the queues of DiskCache. A message stays at the front until it is acknowledged."""

import faulthandler
import os
import signal

from diskcache import Cache

from benches.hunt.reported.libraries.serve import serve

cache = Cache(os.environ["CHAOS_DATA"])


def enqueue(key: str, value: str) -> None:
    cache.push(value, prefix=key)


def dequeue(key: str) -> str | None:
    # A watchdog ends the process after 300 ms of CPU time in one call, so that a busy loop does not use up the budget.
    signal.setitimer(signal.ITIMER_PROF, 0.3)
    try:
        value: str | None = cache.peek(prefix=key)[1]
        return value
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)


def ack(key: str, value: str) -> None:
    if dequeue(key) == value:
        cache.pull(prefix=key)


faulthandler.register(signal.SIGPROF, all_threads=False, chain=True)
serve(enqueue, dequeue, ack, concurrent=False)
