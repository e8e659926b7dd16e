"""Notices that a spider keeps state in `self`."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from functools import cached_property
from typing import Any

from .errors import CrawlWarning

_CONTAINERS = (list, dict, set, deque, bytearray)
# Larger containers are compared by their length, since the check follows every page.
_COPIED_MAX = 64


def _summary(value: Any) -> object:
    if not isinstance(value, _CONTAINERS):
        return None
    return value.copy() if len(value) <= _COPIED_MAX else len(value)


class StateWatch:
    """Sees attributes that are assigned, and lists, dicts and sets that change. It does not look deeper."""

    def __init__(self, spider: object) -> None:
        self._spider = spider
        inherited = {name: value for kind in type(spider).__mro__[::-1] for name, value in vars(kind).items()}
        self._shared = {
            name: value
            for name, value in inherited.items()
            if isinstance(value, _CONTAINERS) and not name.startswith("__")
        }
        self._before = {name: (value, _summary(value)) for name, value in self._attributes().items()}
        # A cached property is computed again wherever it is missing.
        self._ignored = {
            "_crawler",
            *(name for name, one in inherited.items() if isinstance(one, cached_property)),
        }

    def _attributes(self) -> dict[str, Any]:
        return self._shared | vars(self._spider)

    def changes(self) -> Iterator[CrawlWarning]:
        """A warning for each attribute that has changed for the first time."""
        for name, value in self._attributes().items():
            if name not in self._ignored and not self._is_unchanged(name, value):
                self._ignored.add(name)
                yield CrawlWarning(
                    "spider_state",
                    "the spider changes this attribute, which survives neither a resume nor several workers",
                    "pass the value along in cb_kwargs",
                    f"self.{name}",
                )

    def _is_unchanged(self, name: str, value: Any) -> bool:
        if name not in self._before or self._before[name][0] is not value:
            return False
        try:
            return self._before[name][1] == _summary(value)
        except Exception:
            # Elements are compared only if they were replaced, and some types refuse that.
            return False
