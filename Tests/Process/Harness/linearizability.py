"""Checks that the history of one cache key is linearizable.

The search is Wing and Gong's, with Lowe's memoization of (operations done, value).
"""

import math
from collections.abc import Sequence
from typing import Any, NamedTuple

# The end of a write without a definite response. It may take effect at any later time, or never.
UNKNOWN = math.inf


class Operation(NamedTuple):
    start: float
    end: float
    # get, set, delete, compare-and-set or increment
    kind: str
    # The value for set, and (expected, value) for compare-and-set.
    argument: Any = None
    result: Any = None
    node: str = ""


def apply(operation: Operation, value: str | None) -> tuple[str | None, Any]:
    """The model of a key: returns its next value and the operation's result."""
    match operation.kind:
        case "get":
            return value, value
        case "set":
            return operation.argument, None
        case "delete":
            return None, None
        case "compare-and-set":
            expected, new = operation.argument
            return (new, True) if value == expected else (value, False)
        case "increment":
            count = int(value or 0) + 1
            return str(count), count
    raise ValueError(operation.kind)


def is_linearizable(history: Sequence[Operation]) -> bool:
    operations = sorted(history, key=lambda operation: operation.start)
    required = sum(1 << index for index, operation in enumerate(operations) if operation.end != UNKNOWN)
    stack: list[tuple[int, str | None]] = [(0, None)]
    seen = set(stack)
    while stack:
        done, value = stack.pop()
        if done & required == required:
            return True
        # An operation can come next unless another pending one ended before it started.
        first_end = math.inf
        for index, operation in enumerate(operations):
            if done >> index & 1:
                continue
            if operation.start > first_end:
                break
            first_end = min(first_end, operation.end)
            following, result = apply(operation, value)
            state = (done | 1 << index, following)
            if (operation.end == UNKNOWN or result == operation.result) and state not in seen:
                seen.add(state)
                stack.append(state)
    return False
