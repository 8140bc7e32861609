"""A store for HTTP (`GET /KEY/VALUE`) and lines (`KEY VALUE`). Without a value, a request reads.

Its argument is a defect or a habit. n1 has the data, and the other nodes refuse all requests.
With the argument `client` it is a client program instead.
"""

import contextlib
import json
import os
import socket
import sys
import time

MODE, PORT = sys.argv[1], int(os.environ["CHAOS_PORT"])


def relay():
    for line in sys.stdin:
        request = json.loads(line)
        try:
            with socket.create_connection((request["address"].split(":")[0], PORT)) as server:
                server.sendall(f"{request['key']} {request['value'] or ''}\n".encode())
                [word] = server.makefile().readline().split()
                result = {"ok": word if word.isdigit() else None}
        except (OSError, ValueError) as error:
            result = {"info": str(error)}
        print(json.dumps({"id": request["id"], **result}), flush=True)


def serve(journal):
    journal.seek(0)
    data = {} if MODE == "forgets" else dict(line.split() for line in journal)
    caught_up = time.monotonic() + (20 if MODE == "lags" and data else 0)
    listener = socket.create_server(("", PORT))
    while True:
        with listener.accept()[0] as client, contextlib.suppress(OSError, ValueError):
            request = client.recv(9999).decode()
            is_http = request.startswith("GET")
            key, *value = (request.split()[1].replace("/", " ") if is_http else request).split()
            response = data.get(key, "missing") if time.monotonic() >= caught_up else "missing"
            if os.environ["CHAOS_ID"] != "n1":
                response = "elsewhere"
            elif value:
                journal.write(f"{key} {value[0]}\n")
                data[key], response = value[0], "OK"
            head = f"HTTP/1.0 200 OK\r\nContent-Length: {len(response) + 1}\r\n\r\n" if is_http else ""
            client.sendall(f"{head}{response}\n".encode())


if MODE == "client":
    relay()
else:
    with open(os.environ["CHAOS_SHARED" if MODE == "shared" else "CHAOS_DATA"] + "/journal", "a+", buffering=1) as file:
        serve(file)
