"""A store whose writes pass through a job queue. A job saves the value in a shared file, which the producer then renames.

A job that is lost, late or repeated therefore violates nothing, but a worker that stops for good violates `recovery`.
"""

import os
import time
from collections.abc import Callable
from pathlib import Path
from uuid import uuid4

from benches.hunt.reported.libraries.serve import serve

BROKER = f"redis://{os.environ['CHAOS_DB_IPS']}:{os.environ['CHAOS_PORT']}"
SHARED = Path(os.environ["CHAOS_SHARED"])


def save(name: str, value: str) -> None:
    draft = SHARED / uuid4().hex
    draft.write_bytes(value.encode())
    draft.rename(SHARED / name)


def produce(enqueue: Callable[[str, str], object]) -> None:
    def get(key: str) -> str | None:
        file = SHARED / key
        return file.read_bytes().decode() if file.exists() else None

    def put(key: str, value: str) -> None:
        result = SHARED / uuid4().hex
        enqueue(result.name, value)
        for attempt in range(9):
            time.sleep(0.005 * 2**attempt)
            if result.exists():
                result.rename(SHARED / key)
                return
        raise TimeoutError("no worker ran the job")

    serve(get, put)
