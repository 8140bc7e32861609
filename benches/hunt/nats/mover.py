"""Keeps moving a stream: to more and fewer replicas, off a server, and to another leader."""

import os
import random
import time
from contextlib import suppress

from benches.hunt.client import Elsewhere
from benches.hunt.nats.client import Nats

print("mover waits", flush=True)
while True:
    time.sleep(random.uniform(0.5, 3))
    with suppress(OSError, KeyError, IndexError, Elsewhere):
        nats = Nats(random.choice(os.environ["CHAOS_NATS_IPS"].split(",")), int(os.environ["CHAOS_PORT"]))
        stream = nats.api("STREAM.INFO.S")
        replicas = stream["cluster"].get("replicas", [])
        # A careful operator changes only a healthy stream.
        if len(replicas) + 1 != stream["config"]["num_replicas"] or not all(it["current"] for it in replicas):
            continue
        steps = [("STREAM.UPDATE.S", {**stream["config"], "num_replicas": count}) for count in (1, 3, 5)]
        if len(replicas) == 2:
            steps += [("STREAM.PEER.REMOVE.S", {"peer": replicas[0]["name"]}), ("STREAM.LEADER.STEPDOWN.S", {})]
        name, body = random.choice(steps)
        print(name, body.get("num_replicas", body), flush=True)
        print(nats.api(name, **body).get("error", "done"), flush=True)
