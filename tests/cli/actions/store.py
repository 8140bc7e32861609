"""A store with a snapshot and a journal. The arguments are its version, and `sound` or a flaw that needs an operator."""

import json
import os
import socket
import sys
from pathlib import Path

VERSION, FLAW = sys.argv[1:]
os.chdir(os.environ["CHAOS_DATA"])
SNAPSHOT, JOURNAL, INDEX, NEW = map(Path, ("snapshot", "journal", "index", "new"))


def replace(path, text):
    NEW.write_text(text)
    NEW.replace(path)


def compact():
    """Returns whether writes go to the journal until the next compaction."""
    has_leftover = NEW.exists()
    if FLAW == "truncates-first":
        JOURNAL.write_text("")
    replace(SNAPSHOT, json.dumps(values))
    JOURNAL.write_text("")
    return not (FLAW == "trips-on-leftover" and has_leftover)


JOURNAL.touch()
is_journaling = True
values = json.loads(SNAPSHOT.read_text()) if SNAPSHOT.exists() else {}
values.update(line.split() for line in JOURNAL.read_text().splitlines())
# Only version 2 keeps the index, so it is stale after a rollback.
if VERSION == "2" and FLAW == "trusts-index" and INDEX.exists():
    values.update(json.loads(INDEX.read_text()))
server = socket.create_server(("", int(os.environ["CHAOS_PORT"])))
while True:
    with server.accept()[0] as link:
        line = link.makefile().readline()
        match line.split():
            case ["get", key]:
                link.sendall(values.get(key, "none").encode() + b"\n")
            case ["put", key, value] if line.endswith("\n"):
                with (JOURNAL if is_journaling else Path(os.devnull)).open("a") as journal:
                    journal.write(f"{key} {value}\n")
                values[key] = value
                if VERSION == "2":
                    replace(INDEX, json.dumps(values))
                link.sendall(b"OK\n")
            case ["compact"]:
                is_journaling = compact()
                link.sendall(b"OK\n")
