"""A durable store. The argument names its defect, if it has one."""

import os
import socket
import sys
import time

DEFECT = sys.argv[1]
os.chdir(os.environ["CHAOS_DATA"])
IS_NEW = not os.path.exists("label") or not os.path.getsize("label")
journal = os.open("journal", os.O_CREAT | os.O_RDWR | os.O_APPEND | (os.O_TRUNC if IS_NEW else 0))
if IS_NEW:
    label = os.open("label", os.O_CREAT | os.O_WRONLY)
    os.write(label, b"in use")
    if DEFECT != "unflushed-label":
        os.fsync(label)
    os.fsync(os.open(".", os.O_RDONLY))
text = os.read(journal, 1 << 26).split(b"\0")[0].decode()
text = text[: text.rfind("\n") + 1]
os.ftruncate(journal, len(text))
os.fsync(journal)
data = dict(line.split() for line in text.splitlines())
breaks_at = time.monotonic() + (20 if DEFECT == "breaks-later" and not IS_NEW else float("inf"))

server = socket.create_server(("", int(os.environ["CHAOS_PORT"])))
while True:
    with server.accept()[0] as link:
        try:
            _, key, *value = link.recv(999).decode().split()
            if time.monotonic() > breaks_at:
                continue
            if value:
                os.write(journal, f"{key} {value[0]}\n".encode())
                os.fsync(journal)
                data[key] = value[0]
            link.sendall((("OK" if value else data.get(key, "none")) + "\n").encode())
        except (OSError, ValueError):
            pass
