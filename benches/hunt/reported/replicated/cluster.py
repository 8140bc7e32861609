"""Serves the keys of a Redis Cluster by HTTP, through the asynchronous client of redis-py."""

import asyncio
import os

from redis.asyncio.cluster import ClusterNode, RedisCluster

from benches.hunt.reported.replicated.web import serve

cluster = RedisCluster(startup_nodes=[ClusterNode(ip, 6379) for ip in os.environ["CHAOS_DB_IPS"].split(",")])


async def handle(method: str, key: str, value: bytes) -> bytes | None:
    if method == "PUT":
        await cluster.set(key, value)
        return b""
    stored: bytes | None = await cluster.get(key)
    return stored


asyncio.run(serve(handle))
