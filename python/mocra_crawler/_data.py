"""Items as JSON."""

from __future__ import annotations

import dataclasses
import datetime
import decimal
import enum
import functools
import json
from collections.abc import Callable, Mapping
from typing import Any


def _is_dataclass(value: object) -> bool:
    return dataclasses.is_dataclass(value) and not isinstance(value, type)


def _is_record(value: object) -> bool:
    """Whether it is an instance of a dataclass, an attrs class or a pydantic model."""
    kind = type(value)
    return _is_dataclass(value) or hasattr(kind, "__attrs_attrs__") or hasattr(kind, "model_fields")


def is_item(value: object) -> bool:
    return isinstance(value, dict | Mapping) or _is_record(value)


def members(record: Any) -> dict[str, Any]:
    if _is_dataclass(record):
        return {field.name: getattr(record, field.name) for field in dataclasses.fields(record)}
    if hasattr(type(record), "__attrs_attrs__"):
        return {field.name: getattr(record, field.name) for field in record.__attrs_attrs__}
    return dict(record)


def unsupported(value: object, place: str) -> TypeError:
    name = type(value).__name__
    advice = (
        "call .get() or .getall() on it" if "Selector" in name else "convert it to text, numbers or lists"
    )
    return TypeError(f"{place} cannot hold a {name}: {advice}")


def item_value(value: object) -> object:
    if is_item(value):
        return members(value)
    if isinstance(value, datetime.date | datetime.time):
        return value.isoformat()
    if isinstance(value, set | frozenset):
        # A fixed order, so that a recrawl sees no change.
        return sorted(value, key=repr)
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, decimal.Decimal) or type(value).__name__ == "UUID":
        return str(value)
    raise unsupported(value, "an item")


@functools.cache
def _encoder(convert: Callable[[object], object]) -> json.JSONEncoder:
    return json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), allow_nan=False, default=convert)


def encode_item(item: object, convert: Callable[[object], object] = item_value) -> str:
    """One line of JSON. NaN and infinity become null, and half a surrogate pair becomes U+FFFD."""
    try:
        text = _encoder(convert).encode(item)
    except ValueError:
        lenient = json.dumps(item, default=convert)
        text = _encoder(convert).encode(json.loads(lenient, parse_constant=lambda _: None))
    if not text.isascii():
        try:
            text.encode()
        except UnicodeEncodeError:
            return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    return text
