"""An MQTT 5 client. A key is a topic, and its value the retained message."""

from benches.hunt.client import Wire, serve

CONNECT, CONNACK, PUBLISH, PUBACK, SUBSCRIBE, UNSUBSCRIBE, UNSUBACK = 0x10, 0x20, 0x30, 0x40, 0x82, 0xA2, 0xB0
RETAIN, QOS_1, CLEAN_START, FIRST_ERROR = 0x01, 0x02, 0x02, 0x80
PACKET_ID, NO_PROPERTIES = b"\x00\x01", b"\x00"


def string(text: str) -> bytes:
    return len(text).to_bytes(2) + text.encode()


class Topics(Wire):
    def __init__(self, host: str, port: int) -> None:
        super().__init__(host, port)
        self.write(CONNECT, string("MQTT") + bytes([5, CLEAN_START, 0, 0]) + NO_PROPERTIES + string(""))
        kind, body = self.read()
        if kind != CONNACK or body[1]:
            raise ConnectionError("the server refused the connection")

    def write(self, kind: int, body: bytes) -> None:
        header, size = [kind], len(body)
        while size > 127:
            header.append(size & 127 | 128)
            size >>= 7
        self.socket.sendall(bytes([*header, size]) + body)

    def take(self, size: int) -> bytes:
        data = self.file.read(size)
        if len(data) < size:
            raise ConnectionError("the server closed the connection")
        return data

    def read(self) -> tuple[int, bytes]:
        kind, size = self.take(1)[0], 0
        for shift in range(0, 28, 7):
            digit = self.take(1)[0]
            size |= (digit & 127) << shift
            if digit < 128:
                break
        return kind, self.take(size)

    def put(self, key: str, value: str) -> None:
        self.write(PUBLISH | QOS_1 | RETAIN, string(key) + PACKET_ID + NO_PROPERTIES + value.encode())
        kind, body = self.read()
        if kind != PUBACK or int.from_bytes(body[2:3]) >= FIRST_ERROR:
            raise OSError(f"unexpected packet {kind:#x}: {body!r}")

    def get(self, key: str, _: None) -> str | None:
        """The server sends the retained message before it handles the next packet."""
        self.write(SUBSCRIBE, PACKET_ID + NO_PROPERTIES + string(key) + b"\x00")
        self.write(UNSUBSCRIBE, PACKET_ID + NO_PROPERTIES + string(key))
        value, start = None, len(string(key))
        while True:
            kind, body = self.read()
            if kind == UNSUBACK:
                return value
            if kind == PUBLISH | RETAIN:
                value = body[start + 1 + body[start] :].decode(errors="replace")


serve(Topics)
