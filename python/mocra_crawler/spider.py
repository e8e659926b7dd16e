"""The base class of spiders."""

from __future__ import annotations

import logging
from collections.abc import AsyncIterable, AsyncIterator, Iterable, Iterator, Mapping, Sequence
from typing import Any, Self

from .request import Request
from .response import Response


class Stats:
    """Counters of one worker, which it logs when it closes."""

    def __init__(self) -> None:
        self._values: dict[str, Any] = {}

    def get_stats(self) -> dict[str, Any]:
        return self._values

    def get_value(self, key: str, default: Any = None) -> Any:
        return self._values.get(key, default)

    def set_value(self, key: str, value: Any) -> None:
        self._values[key] = value

    def inc_value(self, key: str, count: float = 1, start: float = 0) -> None:
        self._values[key] = self._values.get(key, start) + count

    def max_value(self, key: str, value: Any) -> None:
        self._values[key] = max(self._values.get(key, value), value)

    def min_value(self, key: str, value: Any) -> None:
        self._values[key] = min(self._values.get(key, value), value)


class Crawler:
    """What a spider knows about its crawl."""

    def __init__(self, is_resumed: bool = False) -> None:
        self.stats = Stats()
        self.is_resumed = is_resumed


class _StartRequests:
    """Lets both a plain and an async `start` iterate over `super().start()`."""

    def __init__(self, requests: Iterable[Request]) -> None:
        self._requests = requests

    def __iter__(self) -> Iterator[Request]:
        return iter(self._requests)

    async def __aiter__(self) -> AsyncIterator[Request]:
        for request in self._requests:
            yield request


class Spider:
    """Start requests, and callbacks that turn responses into items and more requests.

    Each worker has an instance of its own, and a resumed crawl has new ones. Pass state in `cb_kwargs`.
    """

    name: str
    start_urls: Sequence[str] = ()
    #: These hosts and their subdomains may be fetched. Empty allows every host.
    allowed_domains: Sequence[str] = ()
    #: Statuses besides 2xx that go to the callback instead of the errback.
    handle_httpstatus_list: Sequence[int] = ()
    custom_settings: Mapping[str, Any] | None = None
    #: With --changes, the fields that identify an item.
    item_key: Sequence[str] = ()

    def __init__(self, name: str | None = None, **arguments: Any) -> None:
        if name is not None:
            self.name = name
        vars(self).update(arguments)

    @classmethod
    def from_crawler(cls, crawler: Crawler, *args: Any, **arguments: Any) -> Self:
        spider = cls(*args, **arguments)
        vars(spider)["_crawler"] = crawler
        return spider

    @property
    def crawler(self) -> Crawler:
        crawler: Crawler = vars(self).get("_crawler") or vars(self).setdefault("_crawler", Crawler())
        return crawler

    @property
    def logger(self) -> logging.Logger:
        return logging.getLogger(self.name)

    def start(self) -> Iterable[Request] | AsyncIterable[Request]:
        """The first requests. It may be async. After a crash, it runs again from its beginning."""
        return _StartRequests(self.start_requests())

    def start_requests(self) -> Iterable[Request]:
        """The older name of `start`."""
        return (seed(url, dont_filter=True) for url in listed(self.start_urls))

    def parse(self, response: Response, /, *args: Any, **kwargs: Any) -> Any:
        """The callback of the requests that name none."""
        raise NotImplementedError(f"{type(self).__name__} has no parse method")

    def closed(self, reason: str) -> Any:
        """Called in each worker when the crawl ends: "finished", "shutdown" or "cancelled".

        The worker in which `CloseSpider` was raised gets that exception's reason instead.
        """


def seed(url: object, **options: Any) -> Request:
    """The request for a listed URL. An invalid one is left for mocra to drop with a warning."""
    text = str(url)
    return Request(text, base=None if "://" in text else "", **options)


def listed(values: Iterable[str] | None) -> Iterable[str]:
    """An argument from the command line is one string where the class has a list."""
    return [values] if isinstance(values, str) else values or ()
