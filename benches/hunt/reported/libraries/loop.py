"""An event loop for the adapters of asyncio libraries. Like a web application, it gives each request a deadline."""

import asyncio
from collections.abc import Awaitable
from threading import Thread
from typing import TypeVar

DEADLINE_SECONDS = 1
Result = TypeVar("Result")

loop = asyncio.new_event_loop()
Thread(target=loop.run_forever, daemon=True).start()


def run(request: Awaitable[Result]) -> Result:
    return asyncio.run_coroutine_threadsafe(asyncio.wait_for(request, DEADLINE_SECONDS), loop).result()
