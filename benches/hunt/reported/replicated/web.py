"""A minimal HTTP server for the adapters."""

import asyncio
import os
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress


async def serve(handle: Callable[[str, str, bytes], Awaitable[bytes | None]]) -> None:
    """`handle` gets the method, the path and the body. None becomes a 404, and an exception a 503."""

    async def connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(EOFError, OSError):
            while True:
                head = (await reader.readuntil(b"\r\n\r\n")).decode()
                method, path, _ = head.split(" ", 2)
                length = head.lower().partition("content-length:")[2].partition("\r")[0]
                body = await reader.readexactly(int(length or 0))
                try:
                    result = await handle(method, path, body)
                    status, body = (404, b"") if result is None else (200, result)
                except Exception as error:
                    print(repr(error), flush=True)
                    status, body = 503, b""
                writer.write(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))

    server = await asyncio.start_server(connection, os.environ["CHAOS_IP"], os.environ["CHAOS_PORT"])
    await server.serve_forever()
