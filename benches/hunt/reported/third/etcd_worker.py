"""Leads while it owns a key of etcd. It relies on the key's lease for 8 of its 10 seconds, counted from the request that renewed it."""

import json
import os
import time
from base64 import b64encode
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from typing import Any

KEY, PROGRESS = (b64encode(name).decode() for name in (b"leader", b"progress"))
members = os.environ["CHAOS_STORE_IPS"].split(",")


def call(path: str, **request: object) -> Any:
    """After an error the response is empty, and the next call goes to another member."""
    try:
        with closing(HTTPConnection(members[0], 2379, timeout=0.5)) as connection:
            connection.request("POST", f"/v3/{path}", json.dumps(request))
            response = json.load(connection.getresponse())
            if "error" not in response and "code" not in response:
                return response
    except (OSError, HTTPException, ValueError):
        pass
    members.append(members.pop(0))
    return {}


def acquire() -> str | None:
    owner = call("kv/range", key=KEY)
    if not owner or owner.get("kvs") or not (lease := call("lease/grant", TTL=10).get("ID")):
        return None
    is_free = {"key": KEY, "target": "CREATE", "create_revision": 0}
    response = call("kv/txn", compare=[is_free], success=[{"request_put": {"key": KEY, "lease": lease}}])
    return str(lease) if response.get("succeeded") else None


def hold(lease: str, renewed: float) -> str:
    """Renews the lease and writes, which is the leader's work. Returns why the lease has ended."""
    while time.monotonic() < renewed + 8:
        sent = time.monotonic()
        if result := call("lease/keepalive", ID=lease).get("result"):
            if not int(result.get("TTL", 0)):
                return "my lease was revoked early" if time.monotonic() < renewed + 8 else "my lease has expired"
            renewed = sent
            if time.monotonic() < renewed + 7:
                call("kv/put", key=PROGRESS, value=KEY)
            time.sleep(max(0, min(3, renewed + 8 - time.monotonic())))
        else:
            time.sleep(0.1)
    return "I could not renew my lease"


while True:
    began = time.monotonic()
    if (granted := acquire()) and time.monotonic() < began + 8:
        print("I lead", flush=True)
        print("I step down:", hold(granted, began), flush=True)
    time.sleep(0.5)
