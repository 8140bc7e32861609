"""Checks that each client sees consecutive versions."""

import json
import sys
from itertools import pairwise

for event in map(json.loads, sys.stdin):
    for before, version in pairwise(event["value"] if (event["f"], event["type"]) == ("watch", "ok") else []):
        if version != before + 1:
            print(f"a watch delivered version {version} after {before}\noperations: {event['index']}")
            sys.exit(1)
