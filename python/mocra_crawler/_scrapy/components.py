"""Chooses, creates and calls a project's pipelines, middleware and extensions."""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import Callable
from typing import Any

import scrapy
from scrapy.crawler import Crawler
from scrapy.exceptions import NotConfigured
from scrapy.settings import BaseSettings
from scrapy.utils.misc import build_from_crawler, load_object
from twisted.internet.defer import Deferred

Method = Callable[..., Any]

# Later versions pass the spider only to the methods that require it.
PASSES_SPIDER = scrapy.version_info < (2, 14)
KINDS = ("EXTENSIONS", "DOWNLOADER_MIDDLEWARES", "SPIDER_MIDDLEWARES", "ITEM_PIPELINES")
# mocra does the work of these components of Scrapy. All others run, including those of later versions.
# `downloader_middleware` decides about those for default headers, redirects and retries.
_REPLACED = {
    "AjaxCrawlMiddleware",
    "AutoThrottle",
    "CookiesMiddleware",
    "DownloadTimeoutMiddleware",
    "DownloaderStats",
    "EventLoopLagMonitor",
    "FeedExporter",
    "HttpCacheMiddleware",
    "HttpCompressionMiddleware",
    "HttpProxyMiddleware",
    "LogStats",
    "MemoryUsage",
    "MetaRefreshMiddleware",
    "RemoteControl",
    "RobotsTxtMiddleware",
    "SpiderState",
    "TelnetConsole",
}


def path_of(component: object) -> str:
    return component if isinstance(component, str) else f"{component.__module__}.{name_of(component)}"


def name_of(component: object) -> str:
    return getattr(component, "__name__", type(component).__name__)


def is_built_in(component: object) -> bool:
    return component.__module__.startswith("scrapy.")


def is_standard(component: object, name: str) -> bool:
    """Whether it is Scrapy's own class with this name, or an instance of it."""
    return is_built_in(component) and name_of(component) == name


def enabled(settings: BaseSettings, kind: str) -> list[Any]:
    """The classes to run for one of `KINDS`, in their order."""
    base = dict(settings[f"{kind}_BASE"])
    orders = {path: (path, order) for path, order in base.items()}
    orders |= {path_of(key): (key, order) for key, order in settings[kind].items()}
    chosen = [
        (key, order)
        for path, (key, order) in orders.items()
        if order is not None and not (_is_replaced(path) and path in base)
    ]
    return [load_object(key) for key, _ in sorted(chosen, key=lambda entry: entry[1])]


def _is_replaced(path: str) -> bool:
    return path.startswith("scrapy.") and path.rpartition(".")[2] in _REPLACED


def disabled(settings: BaseSettings, kind: str) -> set[str]:
    """The names of Scrapy's own classes that the project has turned off."""
    paths = (path_of(key) for key, order in settings[kind].items() if order is None)
    return {path.rpartition(".")[2] for path in paths if path.startswith("scrapy.")}


def create(classes: list[Any], crawler: Crawler) -> list[Any]:
    components = []
    for kind in classes:
        try:
            components.append(build_from_crawler(kind, crawler))
        except NotConfigured as reason:
            if reason.args:
                logging.getLogger("mocra").warning("%s is disabled: %s", name_of(kind), reason)
    return components


def method_of(component: object, name: str, count: int, spider: scrapy.Spider) -> Method | None:
    """A component's method that takes `count` arguments. Older ones also take the spider."""
    method: Method | None = getattr(component, name, None)
    if method is None:
        return None
    if not PASSES_SPIDER:
        try:
            inspect.signature(method).bind(*[None] * count)
            return method
        except TypeError:
            pass
    return lambda *arguments: method(*arguments, spider)


def methods_of(components: list[Any], name: str, count: int, spider: scrapy.Spider) -> list[Method]:
    return [method for one in components if (method := method_of(one, name, count, spider))]


def is_pending(value: object) -> bool:
    # Awaiting a request would download it.
    return hasattr(value, "__await__") and not isinstance(value, scrapy.Request)


async def resolved(value: Any) -> Any:
    """The result of a method that may be async or return a Deferred."""
    if isinstance(value, Deferred):
        return await value.asFuture(asyncio.get_running_loop())
    return await value if is_pending(value) else value
