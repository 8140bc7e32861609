"""Removes this node from its cluster of etcd, and adds it as a new member."""

import os
import time
from contextlib import suppress
from itertools import cycle

from benches.hunt.etcd.client import Etcd

OWN = [f"http://{os.environ['CHAOS_IP']}:2380"]

for host in cycle(os.environ["CHAOS_IPS"].split(",")):
    time.sleep(0.3)
    with suppress(OSError, KeyError):
        etcd = Etcd(host, int(os.environ["CHAOS_PORT"]))
        for member in etcd.call("cluster/member/list", linearizable=True)["members"]:
            if member["peerURLs"] == OWN:
                etcd.call("cluster/member/remove", ID=member["ID"])
        etcd.call("cluster/member/add", peerURLs=OWN)
        break
