"""A WSGI application that has its values in memory. `POST /reload/workers` sends SIGHUP to the server's main process."""

import os
import signal
from collections.abc import Callable
from typing import Any

values: dict[str, bytes] = {}


def application(request: dict[str, Any], respond: Callable[[str, list[tuple[str, str]]], object]) -> list[bytes]:
    _, operation, key = request["PATH_INFO"].split("/")
    if operation == "get":
        respond("200 OK" if key in values else "404 Not Found", [])
        return [values.get(key, b"")]
    if operation == "put":
        values[key] = request["wsgi.input"].read()
    else:
        os.kill(os.getppid(), signal.SIGHUP)
    respond("200 OK", [])
    return []
