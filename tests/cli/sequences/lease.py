"""An election by a long lease: lease.py store|sound|deaf."""

import os
import socket
import sys
import time

LEASE = 90
PORT = int(os.environ["CHAOS_PORT"])
me = os.environ["CHAOS_ID"].encode()
udp = socket.socket(type=socket.SOCK_DGRAM)
owner, expiry = b"", 0.0

if sys.argv[1] == "store":
    udp.bind(("", PORT))
    print("listening")
    while True:
        name, address = udp.recvfrom(99)
        if name == owner or time.monotonic() > expiry:
            owner, expiry = name, time.monotonic() + LEASE
        udp.sendto(owner, address)

udp.settimeout(2)
while True:
    udp.sendto(me, (os.environ["CHAOS_STORE_IPS"], PORT))
    try:
        name = udp.recv(99)
    except TimeoutError:
        continue
    if name != owner and (owner != me or sys.argv[1] == "sound"):
        owner = name
        print("the owner is", owner.decode())
    time.sleep(2)
