"""Serves the soft locks of filelock by HTTP. The path names the lock, and the body its owner."""

import asyncio
import os

from filelock import SoftFileLock, Timeout

from benches.hunt.reported.replicated.web import serve

locks: dict[bytes, SoftFileLock] = {}


async def handle(method: str, key: str, owner: bytes) -> bytes | None:
    path = f"{os.environ['CHAOS_DATA']}{key}.lock"
    if method == "GET":
        return b"true" if os.path.exists(path) else b"false"
    if method == "PUT":
        lock = SoftFileLock(path)
        try:
            lock.acquire(blocking=False)
        except Timeout:
            return b"false"
        locks[owner] = lock
        return b"true"
    if owner not in locks:
        return None
    locks.pop(owner).release()
    return b""


asyncio.run(serve(handle))
