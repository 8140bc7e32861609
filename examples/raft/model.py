"""A register for each key, with the operations of `api: kv` and of Jepsen's registers."""

from typing import Any

from chaos_api import Operation, model


def step(state: Any, op: Operation) -> tuple[bool, Any]:
    if op.f in ("get", "read"):
        return op.unknown or op.result == state, state
    if op.f in ("put", "write"):
        return True, op.value
    if op.f == "cas":
        expected, new = op.value
        swaps = state == expected
        return op.unknown or (op.result is not False) == swaps, new if swaps else state
    raise ValueError(f"a register has no `{op.f}`")


model(initial=lambda: None, step=step, per_key=True)
