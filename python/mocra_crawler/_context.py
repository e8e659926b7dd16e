"""A request's `cb_kwargs` and `meta` as JSON."""

from __future__ import annotations

import base64
import dataclasses
import datetime
import decimal
import enum
import json
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from typing import Any

from ._data import is_item, members, unsupported

CONTEXT_BYTES_MAX = 1 << 20
# The key that marks a value for which JSON has no type.
_TAG = "$"
_FACTORIES: dict[str, type] = {kind.__name__: kind for kind in (list, dict, set, int, float, str)}


def _zoned(content: list[str]) -> datetime.datetime:
    from zoneinfo import ZoneInfo

    return datetime.datetime.fromisoformat(content[0]).astimezone(ZoneInfo(content[1]))


def _loaded_class(module: str, name: str) -> Any:
    """The class with this qualified name, or None. Its module must have been imported already."""
    found: Any = sys.modules.get(module)
    for part in name.split("."):
        found = getattr(found, "__dict__", {}).get(part)
    return found if isinstance(found, type) else None


def _class_name(kind: type) -> list[str]:
    if _loaded_class(kind.__module__, kind.__qualname__) is not kind:
        raise TypeError(
            f"to pass a {kind.__name__} along, define or import it at the top of the spider's file"
        )
    return [kind.__module__, kind.__qualname__]


def _missing(name: str) -> TypeError:
    return TypeError(f"the request holds a {name}, which the spider's file no longer has")


def _member(content: list[str]) -> object:
    kind = _loaded_class(content[0], content[1])
    if kind is None or not issubclass(kind, enum.Enum):
        raise _missing(content[1])
    return kind[content[2]]


def _record(kind: Any, name: str, values: dict[str, Any]) -> object:
    """Restores an item without calling its constructor."""
    base = getattr(sys.modules.get("scrapy"), "Item", None)
    if kind is not None and base is not None and issubclass(kind, base):
        item = base.__new__(kind)
        base.__init__(item)
        for key, value in values.items():
            base.__setitem__(item, key, value)
        return item
    if hasattr(kind, "model_fields"):
        return kind.model_construct(**values)
    if dataclasses.is_dataclass(kind):
        defaults = {field.name: field.default for field in dataclasses.fields(kind)}
    elif hasattr(kind, "__attrs_attrs__"):
        defaults = {field.name: dataclasses.MISSING for field in kind.__attrs_attrs__}
    else:
        raise _missing(name)
    instance: object = object.__new__(kind)
    for key, default in defaults.items():
        if (value := values.get(key, default)) is dataclasses.MISSING:
            raise TypeError(f"the request's {name} was stored without the field {key}")
        object.__setattr__(instance, key, value)
    return instance


_READERS: dict[str, Callable[[Any], object]] = {
    "tuple": tuple,
    "set": set,
    "frozenset": frozenset,
    "dict": dict,
    "Counter": Counter,
    "defaultdict": lambda content: defaultdict(_FACTORIES[content[0]], content[1]),
    "bytes": base64.b64decode,
    "Decimal": decimal.Decimal,
    "datetime": datetime.datetime.fromisoformat,
    "zoned": _zoned,
    "date": datetime.date.fromisoformat,
    "time": datetime.time.fromisoformat,
    "enum": _member,
    "item": lambda content: _record(_loaded_class(content[0], content[1]), content[1], content[2]),
}


class ContextCodec:
    """Stores `cb_kwargs` and `meta` as data. Reading them imports nothing and runs none of the spider's code.

    A dataclass is first looked up among the globals of the modules that define the spider's classes, so that
    those files can be renamed. Other items, and enums, are looked up in the module that defines them.
    """

    def __init__(self, spider: type) -> None:
        self._modules = [
            sys.modules[one.__module__] for one in spider.__mro__ if one.__module__ in sys.modules
        ]
        self._decoder = json.JSONDecoder(object_hook=self._read)

    def encode(self, value: object, is_limited: bool = True) -> str:
        text = json.dumps(self._plain(value), separators=(",", ":"))
        if is_limited and len(text) > CONTEXT_BYTES_MAX:
            raise ValueError(f"cb_kwargs and meta have {len(text):,} bytes, accepted: {CONTEXT_BYTES_MAX:,}")
        return text

    def decode(self, text: str) -> Any:
        return self._decoder.decode(text)

    def _dataclass(self, name: str) -> type | None:
        found = (vars(module).get(name) for module in self._modules)
        return next((one for one in found if isinstance(one, type) and dataclasses.is_dataclass(one)), None)

    def _plain(self, value: Any) -> object:
        kind = type(value)
        if isinstance(value, enum.Enum):
            return {_TAG: ["enum", [*_class_name(kind), value.name]]}
        if value is None or isinstance(value, str | int | float):
            return value
        if kind is list:
            return [self._plain(element) for element in value]
        if isinstance(value, dict):
            return self._plain_dict(value)
        if kind in (tuple, set, frozenset):
            # The same set must give the same text in every process, since a seed's context identifies it.
            elements = value if kind is tuple else sorted(value, key=repr)
            return {_TAG: [kind.__name__, [self._plain(element) for element in elements]]}
        if kind is bytes:
            return {_TAG: ["bytes", base64.b64encode(value).decode()]}
        if kind is datetime.datetime and (zone := getattr(value.tzinfo, "key", None)):
            return {_TAG: ["zoned", [str(value), zone]]}
        if kind in (decimal.Decimal, datetime.datetime, datetime.date, datetime.time):
            return {_TAG: [kind.__name__, str(value)]}
        if not is_item(value) or isinstance(value, Mapping) and not hasattr(kind, "fields"):
            raise unsupported(value, "cb_kwargs or meta")
        if self._dataclass(kind.__name__) is kind:
            return {_TAG: ["dataclass", [kind.__name__, self._plain(members(value))]]}
        return {_TAG: ["item", [*_class_name(kind), self._plain(members(value))]]}

    def _plain_dict(self, value: dict[Any, Any]) -> object:
        plain: object
        if _TAG not in value and all(type(key) is str for key in value):
            plain = {key: self._plain(element) for key, element in value.items()}
        else:
            plain = {_TAG: ["dict", [[self._plain(key), self._plain(one)] for key, one in value.items()]]}
        if type(value) is dict:
            return plain
        if isinstance(value, Counter):
            return {_TAG: ["Counter", plain]}
        factory: Any = getattr(value, "default_factory", None)
        if factory in _FACTORIES.values():
            return {_TAG: ["defaultdict", [factory.__name__, plain]]}
        return plain

    def _read(self, fields: dict[str, Any]) -> object:
        if _TAG not in fields:
            return fields
        tag, content = fields[_TAG]
        if tag == "dataclass":
            return _record(self._dataclass(content[0]), *content)
        return _READERS[tag](content)
