"""A client of etcd's JSON gateway, whose keys and values are in Base64."""

import base64
import json
import socket
import sys


def post(address: str, path: str, **fields: str) -> bytes:
    body = json.dumps({name: base64.b64encode(text.encode()).decode() for name, text in fields.items()})
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=2) as link:
        link.sendall(f"POST /v3beta/kv/{path} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        return link.makefile("rb").read().partition(b"\r\n\r\n")[2]


def execute(request: dict[str, str]) -> dict[str, str | None]:
    if request["f"] == "get":
        response = json.loads(post(request["address"], "range", key=request["key"]))
    else:
        response = json.loads(post(request["address"], "put", key=request["key"], value=request["value"]))
    if "error" in response:
        return {"info": response["error"]}
    return {"ok": base64.b64decode(response["kvs"][0]["value"]).decode() if "kvs" in response else None}


for line in sys.stdin:
    request = json.loads(line)
    try:
        result = execute(request)
    except ConnectionRefusedError:
        result = {"redirect": None}
    except (OSError, ValueError) as error:
        result = {"info": str(error)}
    print(json.dumps({"id": request["id"], **result}), flush=True)
