"""Leads while it holds a RedisLock of portalocker, which interrupts the main thread if the lock is lost."""

import os
import signal
import time
from contextlib import suppress
from threading import Event

from portalocker import LockException, RedisLock
from redis import Redis, RedisError

redis = Redis(os.environ["CHAOS_DB_IPS"], int(os.environ["CHAOS_PORT"]), decode_responses=True, health_check_interval=10)
lost = Event()
signal.signal(signal.SIGINT, lambda *_: lost.set())

while True:
    lost.clear()
    with suppress(LockException, RedisError), RedisLock("work", redis):
        print("I lead", flush=True)
        while not lost.is_set():
            time.sleep(0.2)
        print("I step down", flush=True)
    time.sleep(1)
