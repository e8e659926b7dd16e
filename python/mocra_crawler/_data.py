"""Items and request context as JSON."""

from __future__ import annotations

import base64
import dataclasses
import datetime
import decimal
import enum
import json
import sys
from collections.abc import Callable, Mapping
from typing import Any

CONTEXT_BYTES_MAX = 1 << 20
# The key that marks a value for which JSON has no type.
_TAG = "$"


def _is_dataclass(value: object) -> bool:
    return dataclasses.is_dataclass(value) and not isinstance(value, type)


def is_item(value: object) -> bool:
    return isinstance(value, dict | Mapping) or _is_dataclass(value)


def _members(value: Any) -> dict[str, Any]:
    return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}


def _unsupported(value: object, place: str) -> TypeError:
    name = type(value).__name__
    advice = (
        "call .get() or .getall() on it" if "Selector" in name else "convert it to text, numbers or lists"
    )
    return TypeError(f"{place} cannot hold a {name}: {advice}")


def _item_value(value: object) -> object:
    if _is_dataclass(value):
        return _members(value)
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, datetime.date | datetime.time):
        return value.isoformat()
    if isinstance(value, set | frozenset):
        # A fixed order, so that a recrawl sees no change.
        return sorted(value, key=repr)
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, decimal.Decimal) or type(value).__name__ == "UUID":
        return str(value)
    raise _unsupported(value, "an item")


_ITEMS = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), allow_nan=False, default=_item_value)


def encode_item(item: object) -> str:
    """One line of JSON. NaN and infinity become null, and half a surrogate pair becomes U+FFFD."""
    try:
        text = _ITEMS.encode(item)
    except ValueError:
        lenient = json.dumps(item, default=_item_value)
        text = _ITEMS.encode(json.loads(lenient, parse_constant=lambda _: None))
    if not text.isascii():
        try:
            text.encode()
        except UnicodeEncodeError:
            return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    return text


_READERS: dict[str, Callable[[Any], object]] = {
    "tuple": tuple,
    "set": set,
    "frozenset": frozenset,
    "dict": dict,
    "bytes": base64.b64decode,
    "Decimal": decimal.Decimal,
    "datetime": datetime.datetime.fromisoformat,
    "date": datetime.date.fromisoformat,
    "time": datetime.time.fromisoformat,
}


class ContextCodec:
    """Stores `cb_kwargs` and `meta` as data. Reading them imports nothing and runs none of the spider's code.

    A dataclass is found by its name among the globals of the modules that define the spider's classes.
    """

    def __init__(self, spider: type) -> None:
        self._modules = [
            sys.modules[one.__module__] for one in spider.__mro__ if one.__module__ in sys.modules
        ]
        self._decoder = json.JSONDecoder(object_hook=self._read)

    def encode(self, value: object) -> str:
        text = json.dumps(self._plain(value), separators=(",", ":"))
        if len(text) > CONTEXT_BYTES_MAX:
            raise ValueError(f"cb_kwargs and meta have {len(text):,} bytes, accepted: {CONTEXT_BYTES_MAX:,}")
        return text

    def decode(self, text: str) -> Any:
        return self._decoder.decode(text)

    def _dataclass(self, name: str) -> type | None:
        found = (vars(module).get(name) for module in self._modules)
        return next((one for one in found if isinstance(one, type) and dataclasses.is_dataclass(one)), None)

    def _plain(self, value: Any) -> object:
        kind = type(value)
        if value is None or isinstance(value, str | int | float) and not isinstance(value, enum.Enum):
            return value
        if kind is list:
            return [self._plain(element) for element in value]
        if isinstance(value, dict):
            if _TAG not in value and all(type(key) is str for key in value):
                return {key: self._plain(element) for key, element in value.items()}
            return {_TAG: ["dict", [[self._plain(key), self._plain(one)] for key, one in value.items()]]}
        if kind in (tuple, set, frozenset):
            # The same set must give the same text in every process, since a seed's context identifies it.
            elements = value if kind is tuple else sorted(value, key=repr)
            return {_TAG: [kind.__name__, [self._plain(element) for element in elements]]}
        if kind is bytes:
            return {_TAG: ["bytes", base64.b64encode(value).decode()]}
        if kind in (decimal.Decimal, datetime.datetime, datetime.date, datetime.time):
            return {_TAG: [kind.__name__, str(value)]}
        if not _is_dataclass(value):
            raise _unsupported(value, "cb_kwargs or meta")
        if self._dataclass(kind.__name__) is not kind:
            raise TypeError(
                f"to pass a {kind.__name__} along, define or import it at the top of the spider's file"
            )
        return {_TAG: ["dataclass", [kind.__name__, self._plain(_members(value))]]}

    def _read(self, members: dict[str, Any]) -> object:
        if _TAG not in members:
            return members
        tag, content = members[_TAG]
        if tag != "dataclass":
            return _READERS[tag](content)
        name, values = content
        kind = self._dataclass(name)
        if kind is None:
            raise TypeError(f"the request holds a {name}, which the spider's file no longer has")
        instance: object = object.__new__(kind)
        for field in dataclasses.fields(kind):
            if field.name in values:
                object.__setattr__(instance, field.name, values[field.name])
            elif field.default is not dataclasses.MISSING:
                object.__setattr__(instance, field.name, field.default)
            else:
                raise TypeError(f"the request's {name} was stored without the field {field.name}")
        return instance
