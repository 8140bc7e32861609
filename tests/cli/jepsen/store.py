"""A store of lines whose nodes share their files. With the argument `slow`, it serves only after a second."""
import os
import socket
import sys
import time

print("arguments:", *sys.argv[1:], "founded" if os.path.exists(os.environ["CHAOS_SHARED"] + "/founded") else "alone")
open(os.environ["CHAOS_DATA"] + "/state", "w").close()
os.chdir(os.environ["CHAOS_SHARED"])
server, began = socket.create_server(("", int(os.environ["CHAOS_PORT"]))), time.monotonic()
while True:
    with server.accept()[0] as client:
        verb, key, *value = client.recv(999).decode().split() or ["get", "k0"]
        response = "OK"
        if "slow" in sys.argv and time.monotonic() < began + 1:
            continue
        open("founded", "w").close()
        if verb == "panic":
            sys.exit("panic: failpoint\n\ngoroutine 1 [running]:")
        elif verb == "put":
            with open(os.environ["CHAOS_ID"], "w") as file:
                file.write(value[0])
            os.rename(file.name, key)
        elif verb == "get":
            response = open(key).read() if os.path.exists(key) else "none"
        else:
            response = '{"load": 0.5}'
        try:
            client.sendall(response.encode() + b"\n")
        except OSError:
            pass
