"""Sets up Scrapy's `Crawler` without its engine."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable
from typing import Any

from pydispatch import dispatcher  # type: ignore[import-untyped]
from scrapy import Spider, signals
from scrapy.crawler import Crawler
from scrapy.settings import Settings
from scrapy.signalmanager import SignalManager
from scrapy.spiders import SitemapSpider
from scrapy.utils.misc import build_from_crawler, load_object

from .components import resolved

_SENT = {
    "engine_started",
    "engine_stopped",
    "feed_exporter_closed",
    "feed_slot_closed",
    "item_dropped",
    "item_error",
    "item_scraped",
    "request_scheduled",
    "response_received",
    "spider_closed",
    "spider_error",
    "spider_idle",
    "spider_opened",
}
_NEVER_SENT = [name for name, signal in vars(signals).items() if type(signal) is object and name not in _SENT]


@functools.lru_cache(1024)
def _parameters(receiver: Callable[..., Any]) -> frozenset[str] | None:
    """The arguments that a receiver takes. None means all."""
    parameters = inspect.signature(receiver, follow_wrapped=False).parameters
    return None if any(one.kind is one.VAR_KEYWORD for one in parameters.values()) else frozenset(parameters)


class Signals(SignalManager):
    """Reports the receivers of signals that never come, and lets the errors of the others fail a page."""

    def __init__(self, sender: Crawler) -> None:
        super().__init__(sender)
        self._reported: set[str] = set()

    def receivers(self, signal: object) -> list[Any]:
        """Includes those that were connected through pydispatch."""
        return list(dispatcher.liveReceivers(dispatcher.getAllReceivers(self.sender, signal)))

    def unserved(self, *further: str) -> list[str]:
        """New warnings about the receivers of signals that are never sent, and of `further` ones."""
        texts = {
            f"{getattr(one, '__qualname__', one)} is never called, because mocra does not send the"
            f" signal {name}"
            for name in (*_NEVER_SENT, *further)
            for one in self.receivers(getattr(signals, name))
        } - self._reported
        self._reported |= texts
        return sorted(texts)

    async def send(self, signal: object, **arguments: Any) -> None:
        """Calls every receiver, and then raises the first error."""
        if errors := await self.errors_of(signal, arguments):
            raise errors[0]

    async def errors_of(self, signal: object, arguments: dict[str, Any]) -> list[Exception]:
        errors = []
        arguments.update(signal=signal, sender=self.sender)
        for receiver in self.receivers(signal):
            try:
                names = _parameters(getattr(receiver, "__func__", receiver))
                result = receiver(
                    **{key: one for key, one in arguments.items() if names is None or key in names}
                )
                if result is not None:
                    await resolved(result)
            except Exception as error:
                errors.append(error)
        return errors


def _request_robots_files(crawler: Crawler) -> None:
    """Since Scrapy 2.20, a sitemap spider may wait for the middleware's copy of robots.txt instead."""
    spider: Any = crawler.spider
    if isinstance(crawler.spider, SitemapSpider) and getattr(spider, "_obey_robotstxt", False):
        spider._obey_robotstxt = False
        crawler.signals.disconnect(spider._robots_parsed, signals.robots_parsed)


def create_crawler(kind: type[Spider], settings: Settings, arguments: dict[str, str]) -> Crawler:
    """Follows the order of `Crawler.crawl`: the spider may still change the settings, and then add-ons."""
    crawler = Crawler(kind, settings)
    crawler.signals = Signals(crawler)
    crawler.spider = kind.from_crawler(crawler, **arguments)
    _request_robots_files(crawler)
    settings = crawler.settings
    crawler.addons.load_settings(settings)
    crawler.stats = load_object(settings["STATS_CLASS"])(crawler)
    crawler.logformatter = build_from_crawler(load_object(settings["LOG_FORMATTER"]), crawler)
    fingerprinter = load_object(settings["REQUEST_FINGERPRINTER_CLASS"])
    crawler.request_fingerprinter = build_from_crawler(fingerprinter, crawler)
    return crawler
