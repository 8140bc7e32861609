"""A key/value store on PySyncObj, with a journal and otherwise default settings. Reads go through the log, too."""

import asyncio
import os
import threading
from concurrent.futures import Future
from typing import Any

from pysyncobj import SyncObj, SyncObjConf, replicated

from benches.hunt.reported.replicated.web import serve


class Store(SyncObj):  # type: ignore[misc]
    def __init__(self) -> None:
        ip, port, peers, data = (os.environ[f"CHAOS_{name}"] for name in ("IP", "PEER_PORT", "PEERS", "DATA"))
        settings = SyncObjConf(journalFile=f"{data}/journal", fullDumpFile=f"{data}/dump", autoTick=False, onStateChanged=self.log_role)
        super().__init__(f"{ip}:{port}", peers.split(","), settings)
        self.values: dict[str, bytes] = {}

    def log_role(self, _: int, role: int) -> None:
        print(("follower", "candidate", "leader")[role], "in term", self.raftCurrentTerm, flush=True)

    def apply(self, method: str, key: str, value: bytes) -> bytes | None:
        if method == "PUT":
            self.values[key] = value
            return b""
        return self.values.get(key)

    apply = replicated(apply)


async def handle(method: str, key: str, value: bytes) -> bytes | None:
    done: Future[tuple[bytes | None, int]] = Future()
    store.apply(method, key, value, callback=lambda result, error: done.set_result((result, error)))
    result, error = await asyncio.wrap_future(done)
    if error:
        raise RuntimeError(f"FAIL_REASON {error}")
    return result


store: Any = Store()
threading.Thread(target=asyncio.run, args=[serve(handle)], daemon=True).start()
while True:
    store.doTick(store.conf.autoTickPeriod)
