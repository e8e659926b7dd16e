"""Iterates over what a callback returns, whether it is plain, a generator or async."""

from __future__ import annotations

import threading
from collections.abc import AsyncIterable, Awaitable, Iterable, Iterator
from typing import Any

from ._data import is_item
from .errors import CrawlWarning
from .request import Request

# An event loop per thread, which lasts so that a spider can keep async clients.
_local = threading.local()


def _wait(awaitable: Awaitable[Any]) -> Any:
    if not hasattr(_local, "loop"):
        import asyncio

        _local.loop = asyncio.new_event_loop()
    return _local.loop.run_until_complete(awaitable)


def results(returned: Any) -> Iterator[Any]:
    if isinstance(returned, Awaitable):
        returned = _wait(returned)
    if isinstance(returned, Request | CrawlWarning | str | bytes) or is_item(returned):
        yield returned
    elif isinstance(returned, Iterable):
        yield from returned
    elif isinstance(returned, AsyncIterable):
        iterator, end = aiter(returned), object()
        while (value := _wait(anext(iterator, end))) is not end:
            yield value
    elif returned is not None:
        yield returned


def not_an_output(value: object) -> TypeError:
    return TypeError(f"a callback may yield items and requests, not a {type(value).__name__}")
