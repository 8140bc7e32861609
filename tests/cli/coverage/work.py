import os
import sys
import threading


def work():
    if len(sys.argv) > 5:  # runs
        print("<script>")  # never


if os.fork() == 0:
    os.kill(os.getpid(), 9)  # runs
    print("killed")  # never
os.wait()
threading.Thread(target=work).start()
