"""Notices a spider that expects `cb_kwargs` and `meta` to hold references, as they do in Scrapy."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from ._data import is_item, members
from .errors import CrawlWarning

# A request's `cb_kwargs` and `meta`.
Context = list[dict[str, Any]]
# An index into a context, followed by keys.
Path = list[Any]

_NAMES = ("cb_kwargs", "meta")
_SCALARS = (str, int, float, bytes, type(None))


def _label(path: Path) -> str:
    return f"{_NAMES[path[0]]}[{path[1]!r}]"


class SharingWatch:
    """Follows the mutable values in the contexts of one call."""

    def __init__(self, encode: Callable[[object], str]) -> None:
        self._encode = encode
        # The values that requests have stored, by id. Holding them keeps their ids unique.
        self._held: dict[int, object] = {}
        self._shared: set[int] = set()
        # Each stored value with its text and the ids within it.
        self._stored: list[tuple[Path, object, str, list[int]]] = []
        self._received: list[tuple[Path, object, str]] = []

    def store(self, context: Context) -> list[Path]:
        """Notes a request's context, and returns where it has values that an earlier request holds too."""
        paths: list[Path] = []
        for index, values in enumerate(context):
            for key, value in values.items():
                if not isinstance(value, _SCALARS) and (ids := self._hold(value, [index, key], paths)):
                    self._stored.append(([index, key], value, self._encode(value), ids))
        return paths

    def _hold(self, value: Any, path: Path, shared: list[Path]) -> list[int]:
        if not (isinstance(value, list | set) or is_item(value)):
            return []
        if id(value) in self._held:
            self._shared.add(id(value))
            shared.append(path)
            return []
        self._held[id(value)] = value
        ids = [id(value)]
        for key, element in members(value).items() if is_item(value) else ():
            if isinstance(key, str) and not isinstance(element, _SCALARS):
                ids += self._hold(element, [*path, key], shared)
        return ids

    def receive(self, context: Context, paths: list[Path]) -> None:
        """Notes the shared values in the context of the call's own request."""
        for path in paths:
            value = context[path[0]]
            for key in path[1:]:
                value = members(value)[key]
            self._received.append((path, value, self._encode(value)))

    def finish(self, has_items: bool) -> Iterator[CrawlWarning]:
        """Ends the call. One that yields an item has used its changes, so they are not lost."""
        stored, received, shared = self._stored, self._received, self._shared
        self._held, self._shared, self._stored, self._received = {}, set(), [], []
        for path, value, text in () if has_items else received:
            if self._has_changed(value, text):
                yield CrawlWarning(
                    "spider_late_change",
                    "a callback changes a value that several requests were given, but each has its own copy",
                    "request the parts one after another, and pass the value from each to the next",
                    _label(path),
                )
        # A value that a loop fills again for each request is meant to differ between them.
        for path, value, text, ids in stored:
            if shared.isdisjoint(ids) and self._has_changed(value, text):
                yield CrawlWarning(
                    "spider_late_change",
                    "a callback changes a value after yielding its request, which keeps the earlier copy",
                    "complete the value before the yield",
                    _label(path),
                )

    def _has_changed(self, value: object, text: str) -> bool:
        try:
            return self._encode(value) != text
        except (TypeError, ValueError):
            return True
