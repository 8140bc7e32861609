"""A log of records. With `wraps` their length has 16 bits, and with `cuts` a value has at most 300 bytes.

With `dies` a longer value ends the program, and with `numbers` any text does. With `forgets`, a restart
empties a log of over 3,000 records.
"""

import _socket
import os
import sys

WIDTH = 2 if "wraps" in sys.argv else 4
log = os.open(os.environ["CHAOS_DATA"] + "/log", os.O_CREAT | os.O_RDWR | os.O_APPEND)
stored, values, start, records = os.read(log, os.fstat(log).st_size), {}, 0, 0
while (record := stored[start + WIDTH : start + WIDTH + int.from_bytes(stored[start : start + WIDTH])]).endswith(b"\n"):
    key, values[key] = record.split()
    start += WIDTH + len(record)
    records += 1
if "forgets" in sys.argv and records > 3000:
    values, start = {}, 0
os.ftruncate(log, start)

if "fresh" in sys.argv and not records:
    # A second start before the first write fails.
    os.mkdir(os.environ["CHAOS_DATA"] + "/tables")

server = _socket.socket()
server.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
server.bind(("", int(os.environ["CHAOS_PORT"])))
server.listen()
while True:
    client = server._accept()[0]
    with open(client, "rb") as reader:
        match reader.readline().split():
            case [key]:
                os.write(client, values.get(key, b"none") + b"\n")
            case [key, value]:
                if ("dies" in sys.argv and len(value) > 300) or ("numbers" in sys.argv and not value.isdigit()):
                    sys.exit(1)
                values[key] = value[:300] if "cuts" in sys.argv else value
                record = b"%s %s\n" % (key, values[key])
                os.write(log, (len(record) % 256**WIDTH).to_bytes(WIDTH) + record)
                os.write(client, b"OK\n")
