"""The loop of a client program: one connection to each node, and doubt after each error."""

import json
import sys
from collections.abc import Callable
from typing import Any


def serve(connect: Callable[[str, int], Any], execute: Callable[[Any, str, str, str], Any]) -> None:
    """`connect` raises an error for a node that does not serve, so chaos asks another one."""
    connections: dict[str, Any] = {}
    for line in sys.stdin:
        request = json.loads(line)
        host, port = request["address"].split(":")
        try:
            if host not in connections:
                connections[host] = connect(host, int(port))
            answer = {"ok": execute(connections[host], request["f"], request["key"], request["value"])}
        except Exception as error:
            print(repr(error), file=sys.stderr)
            # Without a connection nothing was sent.
            answer = {"redirect": None} if connections.pop(host, None) is None else {"info": repr(error)}
        print(json.dumps({"id": request["id"], **answer}), flush=True)
