"""Leads while it holds a lock of PySyncObj, which expires after 10 seconds. It takes the lock anew for each second of work."""

import os
import time

from pysyncobj import SyncObj, SyncObjConf, SyncObjException
from pysyncobj.batteries import ReplLockManager

ip, port, peers, data = (os.environ[f"CHAOS_{name}"] for name in ("IP", "PEER_PORT", "PEERS", "DATA"))
locks = ReplLockManager(autoUnlockTime=10)
node = SyncObj(f"{ip}:{port}", peers.split(","), SyncObjConf(journalFile=f"{data}/journal", fullDumpFile=f"{data}/dump"), consumers=[locks])


def acquire(timeout: float) -> bool:
    try:
        return bool(locks.tryAcquire("work", sync=True, timeout=timeout))
    except SyncObjException as error:
        print("no lock:", error.errorCode, flush=True)
        return False


while True:
    if acquire(timeout=60):
        print("I lead", flush=True)
        time.sleep(1)
        while acquire(timeout=2):
            time.sleep(1)
        print("I step down", flush=True)
    time.sleep(1)
