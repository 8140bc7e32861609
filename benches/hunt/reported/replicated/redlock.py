"""Serves the locks of aioredlock by HTTP. The path names the lock, and the body its owner."""

import asyncio
import os

from aioredlock import Aioredlock, Lock, LockError

from benches.hunt.reported.replicated.web import serve

manager = Aioredlock([(ip, 6379) for ip in os.environ["CHAOS_DB_IPS"].split(",")], retry_count=1)
locks: dict[bytes, Lock] = {}


async def handle(method: str, key: str, owner: bytes) -> bytes | None:
    if method == "GET":
        return b"true" if await manager.is_locked(key) else b"false"
    if method == "PUT":
        try:
            locks[owner] = await manager.lock(key)
        except LockError:
            return b"false"
        return b"true"
    if method == "POST":
        await manager.unlock(locks.pop(owner))
        return b""
    # `extend` also takes a lock that has expired, so it is no renewal.
    return b"false"


asyncio.run(serve(handle))
