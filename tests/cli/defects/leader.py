"""An election by a file lock, whose first leader exits without a word. With `usurps`, its restart ignores the lock."""

import fcntl
import os
import sys
import time

mode, shared = sys.argv[1], os.environ["CHAOS_SHARED"]
while mode == "supervises" and os.fork():
    os.wait()
    time.sleep(0.5)

lock = os.open(f"{shared}/lock", os.O_CREAT | os.O_WRONLY)
if mode != "usurps" or not os.path.exists(f"{shared}/led"):
    fcntl.flock(lock, fcntl.LOCK_EX)
print("I lead")
time.sleep(9999 if os.path.exists(f"{shared}/led") else 1)
os.mkdir(f"{shared}/led")
