"""n1 responds and closes its socket after two seconds. n2 exits unless that response arrives within a minute."""

import os
import socket
import time

server = socket.create_server(("", 7000))
if os.environ["CHAOS_ID"] == "n1":
    print("I lead")
    with server.accept()[0] as link:
        time.sleep(2)
        link.sendall(b"x")
else:
    time.sleep(0.5)
    socket.create_connection(("n1", 7000), 60).recv(1)
time.sleep(9999)
