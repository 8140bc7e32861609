"""Follows n2 if that accepts a connection, and else itself. Usage: follow.py NUMBER HOST..."""
import socket
import sys
import time

number, *hosts = sys.argv[1:]
listener = socket.create_server(("::", 5000 + int(number)), family=socket.AF_INET6, dualstack_ipv6=True)
time.sleep(1)
for host in hosts:
    try:
        socket.create_connection((host, 5002))
        number = 2
    except OSError:
        pass
print("follows", number)
time.sleep(9999)
