"""Servers and clients whose habits chaos could misread. The arguments are a role and its defects or habits."""

import contextlib
import json
import os
import queue
import socket
import socketserver
import sys
import threading
import time

ROLE, HABITS, PORT = sys.argv[1], sys.argv[2:], int(os.environ["CHAOS_PORT"])
data, jobs, mutex = {}, queue.Queue(), threading.Lock()


def ask(host, *words, timeout=None):
    with socket.create_connection((host, PORT), timeout) as link:
        link.sendall(f"GET /{'/'.join(map(str, words))} HTTP/1.0\r\n\r\n".encode())
        return json.loads(link.makefile().read().split("\n")[-1])


def client():
    for request in map(json.loads, sys.stdin):
        try:
            result = ask(request["address"].split(":")[0], request["f"], request["key"], request["value"], timeout=1)["v"]
            if "hangs" in HABITS and request["f"] == "get" and result == "7":
                time.sleep(999)
            outcome = {"ok": result or None if "null" in HABITS else result}
        except (OSError, ValueError) as error:
            outcome = {"info": str(error)}
        print(json.dumps({"id": request["id"], **outcome}), flush=True)


def lock(operation, key, owner=None):
    holder, until = data.get(key, (None, 0))
    if operation == "acquire" and until < time.time():
        data[key] = (owner, time.time() + 1)
        return True
    if operation == "release" and holder == owner and "keeps" not in HABITS:
        del data[key]
    return operation != "acquire"


def store(operation, key, value=None):
    if operation == "put":
        if "trails" in HABITS:
            save()
        data[key] = value
    return data.get(key)


def save():
    with open("new", "w") as file:
        json.dump(data, file)
    os.replace("new", "db")


def flush():
    while "never" not in HABITS and not (has_restarted and "once" in HABITS):
        time.sleep(2 if "lazy" in HABITS else 0.1)
        with mutex:
            save()


def spin():
    while "stop" not in data:
        pass


def proxy(*words):
    """Uses the first replica that is alive."""
    for host in os.environ["CHAOS_DB_IPS"].split(","):
        with contextlib.suppress(OSError, ValueError):
            ask(host, "get", "ping", timeout=None if "waits" in HABITS else 2)
            return store(*words)
    raise ConnectionError


def broker(operation, value=None):
    data["sent"] = data.get("sent", 0) + (operation == "enqueue")
    drops = "deaf" in HABITS or ("half" in HABITS and data["sent"] % 2)
    if operation == "enqueue" and not (has_restarted and drops):
        data.setdefault("queue", []).extend([value] * (2 if "twice" in HABITS else 1))
    return data["queue"].pop(0) if operation == "dequeue" and data.get("queue") else None


def pool(operation, job):
    if operation == "submit":
        os.mkdir(job)
        jobs.put(job)
    return os.path.exists(f"{job}/done")


def work():
    while job := jobs.get():
        time.sleep(0.2)
        os.mkdir(f"{job}/done")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, request_queue_size = True, 99

    def finish_request(self, link, _):
        with contextlib.suppress(OSError, IndexError):
            words = link.recv(9999).decode().split()[1].split("/")[1:]
            with contextlib.nullcontext() if ROLE == "proxy" else mutex:
                body = json.dumps({"v": globals()[ROLE](*words)})
            link.sendall(f"HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


if ROLE == "client":
    sys.exit(client())
os.chdir(os.environ["CHAOS_DATA"])
has_restarted = os.path.exists("started")
os.makedirs("started", exist_ok=True)
with contextlib.suppress(FileNotFoundError), open("db") as saved:
    data = json.load(saved)
for name in filter(str.isdigit, os.listdir()):
    if "forgets" in HABITS:
        os.rename(name, f"lost-{name}")
    elif not pool("confirm", name):
        jobs.put(name)
workers = (ROLE == "pool") * (1 if has_restarted and "shrinks" in HABITS else 10)
for task in [work] * workers + [task for task in (flush, spin) if task.__name__ in HABITS]:
    threading.Thread(target=task).start()
Server(("", PORT), None).serve_forever()
