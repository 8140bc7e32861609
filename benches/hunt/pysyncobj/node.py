"""A key/value store on PySyncObj, with a journal and a dump file. Reads go through the log, too."""

import os
import socketserver
from typing import Any

from pysyncobj import SyncObj, SyncObjConf, SyncObjException, replicated


class Store(SyncObj):  # type: ignore[misc]
    def __init__(self) -> None:
        own, port, data = (os.environ[f"CHAOS_{name}"] for name in ("IP", "PEER_PORT", "DATA"))
        others = [f"{ip}:{port}" for ip in os.environ["CHAOS_IPS"].split(",") if ip != own]
        settings = SyncObjConf(
            journalFile=f"{data}/journal",
            fullDumpFile=f"{data}/dump",
            connectionRetryTime=0.5,
            autoTick=False,
            onStateChanged=self.tell,
        )
        super().__init__(f"{own}:{port}", others, settings)
        self.values: dict[bytes, bytes] = {}

    def tell(self, _: int, state: int) -> None:
        print(("follower", "candidate", "leader")[state], "in term", self.raftCurrentTerm, flush=True)

    def apply(self, key: bytes, value: bytes | None = None) -> Any:
        if value is not None:
            self.values[key] = value
        return self.values.get(key)

    apply = replicated(apply)


class Connection(socketserver.StreamRequestHandler):
    """GET and SET in the protocol of Redis."""

    def handle(self) -> None:
        for head in self.rfile:
            lines = [self.rfile.readline().strip() for _ in range(2 * int(head[1:]))]
            try:
                value = store.apply(*lines[3::2], sync=True, timeout=1)
                self.wfile.write(b"$-1\r\n" if value is None else b"$%d\r\n%s\r\n" % (len(value), value))
            except (SyncObjException, OSError):
                return


store: Any = Store()
socketserver.ThreadingTCPServer.allow_reuse_address = True
server = socketserver.ThreadingTCPServer(("", int(os.environ["CHAOS_PORT"])), Connection)
server.timeout, server.daemon_threads = 0, True
while True:
    server.handle_request()
    store.doTick(0.05)
