"""HTTP header fields."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, MutableMapping
from typing import Any

HeadersLike = Mapping[Any, Any] | Iterable[tuple[Any, Any]]


def to_bytes(value: object) -> bytes:
    return value if isinstance(value, bytes) else str(value).encode()


def _values(value: object) -> list[bytes]:
    if value is None:
        return []
    return [to_bytes(one) for one in value] if isinstance(value, list | tuple) else [to_bytes(value)]


class Headers(MutableMapping[str | bytes, bytes]):
    """Fields by name, in any case. As in Scrapy, values are bytes, and a lookup gives a field's last one."""

    def __init__(self, fields: HeadersLike | None = None) -> None:
        self._fields: dict[bytes, list[bytes]] = {}
        if isinstance(fields, Headers):
            self._fields = {name: list(values) for name, values in fields._fields.items()}
        elif fields:
            for name, value in fields.items() if isinstance(fields, Mapping) else fields:
                if values := _values(value):
                    self._fields.setdefault(to_bytes(name).title(), []).extend(values)

    def __getitem__(self, name: str | bytes) -> bytes:
        return self._fields[to_bytes(name).title()][-1]

    def __setitem__(self, name: str | bytes, value: object) -> None:
        self._fields.pop(to_bytes(name).title(), None)
        if values := _values(value):
            self._fields[to_bytes(name).title()] = values

    def __delitem__(self, name: str | bytes) -> None:
        del self._fields[to_bytes(name).title()]

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._fields)

    def __len__(self) -> int:
        return len(self._fields)

    def __repr__(self) -> str:
        return f"Headers({self._fields!r})"

    def getlist(self, name: str | bytes) -> list[bytes]:
        return list(self._fields.get(to_bytes(name).title(), ()))

    def flattened(self) -> list[str]:
        """Names and values in turn."""
        pairs = ((name, value) for name, values in self._fields.items() for value in values)
        return [text.decode(errors="replace") for pair in pairs for text in pair]
