"""Makes a cluster of primaries, and moves all slots from one to the next by atomic slot migration, again and again."""

import os
import shutil
import time
from contextlib import suppress

from benches.hunt.client import Elsewhere
from benches.hunt.redis.client import Redis

HOSTS = os.environ["CHAOS_REDIS_IPS"].split(",")
PORT = int(os.environ["CHAOS_PORT"])
# Each primary keeps one slot of its own, or it would become a replica.
SLOTS = (len(HOSTS), 16383)


def form() -> None:
    nodes = [Redis(host, PORT) for host in HOSTS]
    for number, node in enumerate(nodes):
        node.call("CLUSTER", "SET-CONFIG-EPOCH", number + 1)
        node.call("CLUSTER", "ADDSLOTS", number)
    nodes[0].call("CLUSTER", "ADDSLOTSRANGE", *SLOTS)
    for host in HOSTS[1:]:
        nodes[0].call("CLUSTER", "MEET", host, PORT)


def move(source: Redis, target: Redis) -> object:
    if shutil.which("valkey-server"):
        return source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *SLOTS, "NODE", target.call("CLUSTER", "MYID"))
    return target.call("CLUSTER", "MIGRATION", "IMPORT", *SLOTS)


print("mover waits", flush=True)
while True:
    with suppress(OSError):
        form()
        break
    time.sleep(0.1)
time.sleep(2.5)
while True:
    for source, target in zip(HOSTS, HOSTS[1:] + HOSTS[:1]):
        time.sleep(0.4)
        with suppress(OSError, Elsewhere):
            print(f"{source} to {target}:", move(Redis(source, PORT), Redis(target, PORT)), flush=True)
