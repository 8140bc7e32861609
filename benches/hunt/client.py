"""What the clients of all systems share: the loop of a client program, and connections.

They use no drivers, because those take longer to start than a run lasts, and may repeat requests.
"""

import json
import socket
import sys
from collections.abc import Callable


class Elsewhere(Exception):
    """The request certainly did not happen: chaos asks another node."""


class Failed(Exception):
    """The request certainly did not happen, and chaos does not ask again."""


class Wire:
    def __init__(self, host: str, port: int, timeout: float = 0.8) -> None:
        self.socket = socket.socket()
        self.socket.settimeout(timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.connect((host, port))
        self.file = self.socket.makefile("rb")

    def send(self, *lines: str) -> None:
        self.socket.sendall("".join(f"{line}\r\n" for line in lines).encode())

    def line(self) -> str:
        return ended(self.file.readline())

    def block(self, size: int) -> str:
        data = self.file.read(size + 2)
        return ended(data if len(data) == size + 2 else b"")


class Http(Wire):
    def ask(self, method: str, path: str, body: str = "", *headers: str) -> tuple[int, str]:
        """The status and the body of the answer. Its headers are in `headers` afterwards."""
        head = [f"{method} {path} HTTP/1.1", "Host: localhost", f"Content-Length: {len(body)}", *headers]
        self.socket.sendall("\r\n".join([*head, "", body]).encode())
        status = int(self.line().split()[1])
        self.headers = dict(line.lower().split(": ", 1) for line in iter(self.line, ""))
        if self.headers.get("transfer-encoding") != "chunked":
            return status, self.take(0 if status == 204 else int(self.headers["content-length"])).decode(errors="replace")
        data = b""
        while size := int(self.line(), 16):
            data += self.take(size + 2)[:size]
        self.line()
        return status, data.decode(errors="replace")

    def take(self, size: int) -> bytes:
        data = self.file.read(size)
        if len(data) < size:
            raise ConnectionError("the server closed the connection")
        return data


def ended(data: bytes) -> str:
    if not data.endswith(b"\r\n"):
        raise ConnectionError("the server closed the connection")
    return data[:-2].decode(errors="replace")


def serve(connect: Callable[[str, int], object]) -> None:
    """A connection has a method for each operation. After an error the outcome is unknown."""
    connections: dict[str, object] = {}
    for line in sys.stdin:
        request = json.loads(line)
        host, port = request["address"].split(":")
        try:
            if host not in connections:
                connections[host] = connect(host, int(port))
            answer = {"ok": getattr(connections[host], request["f"])(request["key"], request["value"])}
        except Elsewhere:
            answer = {"redirect": None}
        except Failed as reason:
            answer = {"fail": str(reason)}
        except Exception as error:
            # Without a connection nothing was sent.
            answer = {"redirect": None} if connections.pop(host, None) is None else {"info": repr(error)}
        print(json.dumps({"id": request["id"], **answer}), flush=True)
