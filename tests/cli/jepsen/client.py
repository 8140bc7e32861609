"""A blocking client of store.py: a program that first executes its argument, or a console with a prompt and a trailer."""
import json
import socket
import sys
import time


def ask(address, line):
    with socket.create_connection(address.split(":")) as link:
        link.sendall(line.encode())
        return link.recv(999).decode().strip()


if sys.argv[1] == "console":
    print("OK, connected\n999")
    while True:
        print(ask(sys.argv[2], input(sys.argv[3])))
        if sys.argv[4]:
            time.sleep(0.02)
            print(sys.argv[4])
for request in map(json.loads, sys.stdin):
    exec(sys.argv[1])
    try:
        text = ask(request["address"], "{f} {key} {value}".format(**request))
        response = {"ok": json.loads(text) if "{" in text else None if text in ("OK", "none") else text}
    except OSError as error:
        response = {"info": str(error)}
    print(json.dumps({"id": request["id"], **response}), flush=True)
