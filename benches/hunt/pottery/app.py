"""Serves the locks of Pottery by HTTP. The path names the lock, and the body its owner."""

import logging
import os

from pottery import PrimitiveError, Redlock
from redis import Redis

from benches.hunt.reported.libraries.serve import serve

LEASE = 2

logging.disable()
masters = {Redis(ip, socket_timeout=0.1, retry=None) for ip in os.environ["CHAOS_DB_IPS"].split(",")}
locks: dict[str, Redlock] = {}


def acquire(key: str, owner: str) -> str:
    lock = Redlock(key=key, masters=masters, auto_release_time=LEASE)
    if not lock.acquire(blocking=False):
        return "false"
    locks[owner] = lock
    return "true"


def renew(key: str, owner: str) -> str:
    try:
        locks[owner].extend()
    except (KeyError, PrimitiveError):
        return "false"
    return "true"


def release(key: str, owner: str) -> None:
    locks.pop(owner).release()


def holder(key: str, owner: str = "") -> str:
    return str(Redlock(key=key, masters=masters).locked())


serve(acquire, renew, release, holder)
