"""n2 sends to n1 every second, over one connection and without a timeout. It exits when TCP gives up."""

import os
import socket
import time

server = socket.create_server(("", 7000))
if os.environ["CHAOS_ID"] == "n1":
    print("I lead")
    link = server.accept()[0]
    while True:
        link.recv(1)
time.sleep(0.5)
link = socket.create_connection(("n1", 7000))
while True:
    link.sendall(b"x")
    time.sleep(1)
