"""Serves values that it keeps in memory, through one connection of nats.py. A read is a request, and a write is published and flushed."""

import asyncio
import os

import nats
from nats.aio.msg import Msg

from benches.hunt.reported.libraries.loop import loop, run
from benches.hunt.reported.libraries.serve import serve

values: dict[str, bytes] = {}


async def handle(message: Msg) -> None:
    if message.reply:
        await message.respond(values.get(message.subject, b""))
    else:
        values[message.subject] = message.data


url = os.path.expandvars("nats://$CHAOS_BROKER_IPS:$CHAOS_PORT")
connection = asyncio.run_coroutine_threadsafe(nats.connect(url, max_reconnect_attempts=-1), loop).result()
run(connection.subscribe("kv.*", cb=handle))


def get(key: str) -> str | None:
    return run(connection.request(f"kv.{key}")).data.decode() or None


def put(key: str, value: str) -> None:
    run(connection.publish(f"kv.{key}", value.encode()))
    run(connection.flush())


serve(get, put)
