"""Sets up Scrapy's `Crawler` without its engine."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable
from typing import Any

from pydispatch import dispatcher  # type: ignore[import-untyped]
from scrapy import Request, Spider, signals
from scrapy.crawler import Crawler
from scrapy.settings import Settings
from scrapy.signalmanager import SignalManager
from scrapy.utils.misc import build_from_crawler, load_object
from twisted.internet.defer import Deferred, succeed

from .._output import Output
from .components import resolved

_SENT = {
    "engine_started",
    "engine_stopped",
    "item_dropped",
    "item_error",
    "item_scraped",
    "request_scheduled",
    "response_received",
    "spider_closed",
    "spider_error",
    "spider_opened",
}
_NEVER_SENT = {
    signal: name for name, signal in vars(signals).items() if type(signal) is object and name not in _SENT
}


@functools.lru_cache(1024)
def _parameters(receiver: Callable[..., Any]) -> frozenset[str] | None:
    """The arguments that a receiver takes. None means all."""
    parameters = inspect.signature(receiver, follow_wrapped=False).parameters
    return None if any(one.kind is one.VAR_KEYWORD for one in parameters.values()) else frozenset(parameters)


class Signals(SignalManager):
    """Reports the receivers of signals that never come, and lets the errors of the others fail a page."""

    def __init__(self, sender: Crawler) -> None:
        super().__init__(sender)
        #: Each receiver that will never be called, with the name of its signal.
        self.unserved: list[tuple[Any, str]] = []

    def connect(self, receiver: Any, signal: Any, **kwargs: Any) -> None:
        super().connect(receiver, signal, **kwargs)
        if signal in _NEVER_SENT:
            self.unserved.append((receiver, _NEVER_SENT[signal]))

    async def send(self, signal: object, **arguments: Any) -> None:
        """Calls every receiver, and then raises the first error."""
        errors = []
        arguments.update(signal=signal, sender=self.sender)
        for receiver in list(dispatcher.liveReceivers(dispatcher.getAllReceivers(self.sender, signal))):
            try:
                names = _parameters(getattr(receiver, "__func__", receiver))
                result = receiver(
                    **{key: one for key, one in arguments.items() if names is None or key in names}
                )
                if result is not None:
                    await resolved(result)
            except Exception as error:
                errors.append(error)
        if errors:
            raise errors[0]


class Engine:
    """The part of `crawler.engine` that a worker can provide."""

    running = True

    def __init__(self, spider: Spider, schedule: Callable[[Request], None], output: Output) -> None:
        self.spider, self._schedule, self._output = spider, schedule, output

    def crawl(self, request: Request) -> None:
        self._schedule(request)

    def close_spider(self, spider: Spider | None = None, reason: str = "cancelled") -> Deferred[None]:
        self._output.stop(reason)
        return succeed(None)

    async def close_spider_async(self, *, reason: str = "cancelled", **options: object) -> None:
        self._output.stop(reason)

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(f"crawler.engine.{name} is not available in mocra")


def create_crawler(kind: type[Spider], settings: Settings, arguments: dict[str, str]) -> Crawler:
    """Follows the order of `Crawler.crawl`: the spider may still change the settings, and then add-ons."""
    crawler = Crawler(kind, settings)
    crawler.signals = Signals(crawler)
    crawler.spider = kind.from_crawler(crawler, **arguments)
    settings = crawler.settings
    crawler.addons.load_settings(settings)
    crawler.stats = load_object(settings["STATS_CLASS"])(crawler)
    crawler.logformatter = build_from_crawler(load_object(settings["LOG_FORMATTER"]), crawler)
    fingerprinter = load_object(settings["REQUEST_FINGERPRINTER_CLASS"])
    crawler.request_fingerprinter = build_from_crawler(fingerprinter, crawler)
    return crawler
