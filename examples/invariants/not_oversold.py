#!/usr/bin/env python3
"""Rejects a history in which a client read that more than 20 pieces were sold."""

import json
import sys

for line in sys.stdin:
    event = json.loads(line)
    if event["type"] == "ok" and event["f"] == "read" and int(event["value"] or 0) > 20:
        print(f"{event['value']} of 20 pieces were sold")
        print("operations:", event["index"])
        sys.exit(1)
