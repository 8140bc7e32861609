"""Values that are long enough to need new blocks of a disk, and in which damage shows."""

from random import Random


def padded(value: str, least: int = 0) -> str:
    draws = Random(value)
    return f"{value} {draws.randbytes(least + (1 << draws.randrange(13))).hex()}"


def unpadded(found: str | None, least: int = 0) -> str | None:
    if found is None:
        return None
    value = found.partition(" ")[0]
    return value if found == padded(value, least) else "damaged"
