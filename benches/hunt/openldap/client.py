"""A set whose elements are LDAP entries. With a host and a port as arguments, it creates their parent instead."""

import sys

from benches.hunt.client import Elsewhere, Failed, Wire, serve

SUFFIX = "o=hunt"
NO_SUCH_OBJECT, ALREADY_EXISTS = 32, 68


def ber(tag: int, *parts: bytes) -> bytes:
    body = b"".join(parts)
    return bytes([tag, 0x84]) + len(body).to_bytes(4, "big") + body


def text(value: str, tag: int = 4) -> bytes:
    return ber(tag, value.encode())


class Ldap(Wire):
    def __init__(self, host: str, port: int) -> None:
        super().__init__(host, port)
        self.id = 0x1000000
        self.ask(ber(0x60, ber(2, b"\3"), text(f"cn=admin,{SUFFIX}"), text("secret", 0x80)))

    def take(self, size: int) -> bytes:
        data = self.file.read(size)
        if len(data) < size:
            raise ConnectionError("the server closed the connection")
        return data

    def header(self) -> tuple[int, int]:
        tag, size = self.take(2)
        return tag, size if size < 0x80 else int.from_bytes(self.take(size - 0x80), "big")

    def element(self) -> bytes:
        return self.take(self.header()[1])

    def ask(self, request: bytes) -> list[str]:
        """Returns the names of the entries in the response."""
        self.id += 1
        self.socket.sendall(ber(0x30, ber(2, self.id.to_bytes(4, "big")), request))
        names = []
        while True:
            self.header()
            self.element()
            if self.header()[0] != 0x64:
                break
            names.append(self.element().decode())
            self.element()
        code, _, message = self.element()[0], self.element(), self.element()
        if code in (NO_SUCH_OBJECT, ALREADY_EXISTS):
            raise Failed(f"result code {code}")
        if code:
            raise RuntimeError(f"result code {code}: {message.decode()}")
        return names

    def create(self, name: str, **attributes: str) -> None:
        pairs = (ber(0x30, text(kind), ber(0x31, text(value))) for kind, value in attributes.items())
        self.ask(ber(0x68, text(name), ber(0x30, *pairs)))

    def add(self, key: str, value: object) -> None:
        self.create(f"cn={key}-{value},{SUFFIX}", objectClass="device", ou=key)

    def remove(self, key: str, value: object) -> None:
        self.ask(text(f"cn={key}-{value},{SUFFIX}", 0x4A))

    def read(self, key: str, _: object) -> list[str]:
        options = ber(10, b"\1") + ber(10, b"\0") + ber(2, b"\0") * 2 + ber(1, b"\0")
        try:
            names = self.ask(ber(0x63, text(SUFFIX), options, ber(0xA3, text("ou"), text(key)), ber(0x30, text("1.1"))))
        except Failed as error:
            raise Elsewhere from error
        return [name.split(",")[0].split("-", 1)[1] for name in names]


if len(sys.argv) > 1:
    Ldap(sys.argv[1], int(sys.argv[2])).create(SUFFIX, objectClass="organization")
else:
    serve(Ldap)
