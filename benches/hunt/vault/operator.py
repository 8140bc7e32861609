"""Unseals this node. At its first start, n1 also makes the key, the token of clients and the store."""

import os
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from benches.hunt.vault.client import Vault

KEY = Path(os.environ["CHAOS_SHARED"], "key")


def insist(method: str, path: str, token: str = "", /, **body: object) -> Any:
    while True:
        with suppress(OSError):
            vault = Vault(os.environ["CHAOS_IP"], int(os.environ["CHAOS_PORT"]), timeout=30)
            vault.token = token
            return vault.call(method, path, **body)
        time.sleep(0.2)


root = ""
if os.environ["CHAOS_ID"] == "n1" and not KEY.exists():
    made = insist("PUT", "sys/init", secret_shares=1, secret_threshold=1)
    KEY.write_text(made["keys"][0])
    root = made["root_token"]
while not KEY.exists() or insist("PUT", "sys/unseal", key=KEY.read_text())["sealed"]:
    time.sleep(0.5)
if root:
    insist("POST", "sys/mounts/kv", root, type="kv-v2")
    insist("POST", "auth/token/create", root, id=Vault.token)
print("unsealed by the operator")
