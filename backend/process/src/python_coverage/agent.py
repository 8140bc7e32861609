"""Reports the lines that a program executes to the kernel of an exact run, which keeps them when it is killed.

`F` describes a file, and so does `T` if only the threads of `threading` are recorded. `1` and `2` are the first and the second
execution of a line: startup code has no second.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Iterator
from types import CodeType, FrameType

KERNEL = 0x7FFFFFF0
RULES = os.environ["CHAOS_PYTHON_FILES"].split("\n")
SELECTS = RULES[0].startswith("+")
# In bytes of bytecode. For each line event, CPython 3.12 and 3.13 search the line table from its start, which is quadratic in a
# long module or function. Instruction events need no line.
LONG_CODE = 10_000
# Tests may replace them.
write, open_file, absolute = os.write, open, os.path.abspath

keys: dict[str, int | None] = {}
counts: dict[tuple[str, int], int] = {}
# The line of each instruction of long code, by its `id`: hashing it would read all of it.
instruction_lines: dict[int, list[int | None]] = {}


def send(message: bytes) -> None:
    try:
        write(KERNEL, message)
    except OSError:
        return


def line_numbers(code: CodeType) -> set[int | None]:
    if hasattr(code, "co_lines"):
        return {line for _, _, line in code.co_lines()}
    return {line for _, line in __import__("dis").findlinestarts(code)}


def functions(code: CodeType) -> Iterator[str]:
    lines = sorted(line for line in line_numbers(code) if line)
    yield getattr(code, "co_qualname", code.co_name) + "\t" + " ".join(map(str, lines))
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from functions(inner)


def describe(module: CodeType) -> int | None:
    """Returns the key of its file, if that is selected."""
    try:
        path = absolute(module.co_filename)
        if module.co_name != "<module>" or any(rule[1:] in path for rule in RULES) != SELECTS:
            return None
        with open_file(path, "rb") as file:
            description = b"\0".join([os.fsencode(path), "\n".join(functions(module)).encode(), file.read()])
    except (OSError, TypeError, ValueError):
        return None
    send(b"%s%d %s" % (b"F" if sys.version_info >= (3, 12) else b"T", hash(description), description))
    return hash(description)


def key_of(code: CodeType) -> int | None:
    if code.co_filename not in keys:
        keys[code.co_filename] = describe(code)
    return keys[code.co_filename]


def executed(code: CodeType, line: int) -> bool:
    """Returns whether a further execution matters."""
    place = (code.co_filename, line)
    count = counts.get(place, 0)
    if count >= 2 or key_of(code) is None:
        return False
    counts[place] = count + 1
    send(f"{count + 1}{key_of(code)} {line}".encode())
    return count == 0


def trace(frame: FrameType, event: str, _: object) -> object:
    if event == "line":
        executed(frame.f_code, frame.f_lineno)
    elif key_of(frame.f_code) is None:
        return None
    return trace


if sys.version_info >= (3, 12):
    TOOL, DISABLE, EVENTS = 4, sys.monitoring.DISABLE, sys.monitoring.events

    def started(code: CodeType, _: int) -> object:
        if key_of(code) is None:
            return DISABLE
        is_long = len(code.co_code) > LONG_CODE
        if is_long:
            instruction_lines[id(code)] = [line for start, end, line in code.co_lines() for _ in range(start, end, 2)]
        sys.monitoring.set_local_events(TOOL, code, EVENTS.INSTRUCTION if is_long else EVENTS.LINE)
        return DISABLE

    def stepped(code: CodeType, offset: int) -> object:
        lines, index = instruction_lines[id(code)], offset // 2
        line = lines[index]
        if not line or (line == lines[index - 1] and (code.co_filename, line) in counts):
            return DISABLE
        return executed(code, line) or DISABLE

    sys.monitoring.use_tool_id(TOOL, "chaos")
    sys.monitoring.register_callback(TOOL, EVENTS.PY_START, started)
    sys.monitoring.register_callback(TOOL, EVENTS.LINE, lambda code, line: executed(code, line) or DISABLE)
    sys.monitoring.register_callback(TOOL, EVENTS.INSTRUCTION, stepped)
    sys.monitoring.set_events(TOOL, EVENTS.PY_START)
else:
    threading.settrace(trace)  # type: ignore[arg-type]
    sys.settrace(trace)  # type: ignore[arg-type]
