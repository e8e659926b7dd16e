"""Runs a spider of this library."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import urlsplit

from ._data import encode_item, is_item
from ._description import describe
from ._frames import Message
from ._output import Output
from ._requests import RequestCodec, paired
from ._results import not_an_output, results
from ._settings import KEYS, OTHERS, attribute_settings, structured
from ._state import StateWatch
from .errors import CloseSpider, CrawlWarning, Failure, HttpError, SpiderError, download_error
from .request import Request
from .response import Response
from .spider import Spider, listed

# Without these, a crawl would give other results than its author expects.
_COMPONENTS = {
    "ADDONS",
    "DOWNLOADER_MIDDLEWARES",
    "DOWNLOAD_HANDLERS",
    "EXTENSIONS",
    "ITEM_PIPELINES",
    "SPIDER_MIDDLEWARES",
}
# Methods and attributes to which only Scrapy's spiders give a meaning.
_SCRAPY_HOOKS = (
    "_get_sitemap_body",
    "_parse",
    "_parse_response",
    "_requests_to_follow",
    "adapt_response",
    "close",
    "handles_request",
    "http_pass",
    "http_user",
    "make_requests_from_url",
    "parse_node",
    "parse_start_url",
    "parse_with_rules",
    "process_results",
    "rules",
    "update_settings",
)


def settings_of(spider: Spider, overrides: dict[str, str] | None = None) -> dict[str, Any]:
    settings = attribute_settings(spider) | dict(spider.custom_settings or {}) | (overrides or {})
    return {name: value for name, value in settings.items() if value is not None}


class SpiderRunner:
    """`create` returns a new instance of the spider, a digest of its code, and warnings."""

    retries_start = True
    awaits_idle = False

    def __init__(self, create: Callable[[], tuple[Spider, str, list[str]]], hello: Message, output: Output):
        self._create, self._output = create, output
        spider, self._digest, self._warnings = create()
        self.settings = settings_of(spider, dict(paired(hello.get("settings") or [])))
        self._has_started = False
        self._use(spider)

    def _use(self, spider: Spider) -> None:
        self._spider = spider
        self._codec = RequestCodec(spider, self.settings, self._output.warn)
        self._watch = StateWatch(spider)

    def describe(self) -> Message:
        spider, settings = self._spider, self.settings
        if used := sorted(key for key in _COMPONENTS if structured(settings.get(key))):
            raise SpiderError(
                f"custom_settings has {', '.join(used)}, which only a scrapy.Spider can use: derive the"
                " spider from that, or move their work into the callbacks"
            )
        ignored = sorted(settings.keys() - KEYS.keys() - OTHERS - _COMPONENTS - {"LOG_LEVEL"})
        warnings = self._warnings + [f"custom_settings: {key} has no effect in mocra" for key in ignored]
        if hooks := [name for name in _SCRAPY_HOOKS if hasattr(type(spider), name)]:
            warnings.append(f"{', '.join(hooks)}: mocra uses this only in a subclass of Scrapy's own spiders")
        hosts = []
        for domain in listed(spider.allowed_domains):
            if (host := _host(domain)) != domain.lstrip(".").lower():
                warnings.append(f"allowed_domains: {domain} is taken for the host {host}, on every port")
            hosts += [host] if re.fullmatch(r"[\d.]+|\[.*", host) else [host, f"*.{host}"]
        return describe(spider, settings, KEYS) | {
            "digest": self._digest,
            "hosts": hosts,
            "warnings": warnings,
        }

    def start(self) -> Iterator[None]:
        if self._has_started:
            self._renew()
        self._has_started = True
        for value in results(self._spider.start()):
            if value is None or isinstance(value, Request | CrawlWarning):
                self._add(value, None)
            else:
                self._output.fail(TypeError(f"start may yield only requests, not a {type(value).__name__}"))
            yield

    def _renew(self) -> None:
        """Replaces the spider, because an earlier `start` may have consumed its generators."""
        spider = self._create()[0]
        for name in ("start_urls", "sitemap_urls"):
            urls = getattr(spider, name, None)
            if isinstance(urls, Iterator) and urls is getattr(self._spider, name, None):
                raise SpiderError(f"start must run again, but {name} can be read only once: make it a list")
        spider.crawler.stats = self._spider.crawler.stats
        self._use(spider)

    def request(self, url: str, callback: str | None, keywords: dict[str, Any], meta: dict[str, Any]) -> None:
        self._add(Request(url, self._codec.method(callback), cb_kwargs=keywords, meta=meta), None)

    def page(self, message: Message) -> None:
        request = self._codec.decode(message["request"])
        try:
            for value in results(self._call(message, request)):
                self._add(value, request.link)
        except CloseSpider as stop:
            self._output.stop(stop.reason)
            self._spider.logger.info("stopping the crawl: %s", stop.reason)

    def _call(self, message: Message, request: Request) -> Any:
        error: Exception
        if message["type"] == "failure":
            error = download_error(message["kind"], message["message"])
        else:
            fields = (message["status"], paired(message["headers"]), message["body"], request)
            response = Response(request.link, *fields, encoding=message.get("encoding"))
            if "charset" in message:
                response._reading = (message["charset"], message.get("text", response.body))
            if self._codec.statuses.is_handled(request.meta, response.status):
                return (request.callback or self._spider.parse)(response, **request.cb_kwargs)
            error = HttpError(response)
        return request.errback(Failure(error, request)) if request.errback else None

    def _add(self, value: object, page_url: str | None) -> None:
        """A value that cannot be stored fails the page, but does not end its callback."""
        try:
            if isinstance(value, Request):
                self._output.add_request(self._codec.encode(value, page_url))
            elif isinstance(value, CrawlWarning):
                self._output.warn(value)
            elif is_item(value):
                self._output.add_item(encode_item(value))
            elif value is not None:
                raise not_an_output(value)
        except Exception as error:
            self._output.fail(error)

    def finish_call(self) -> None:
        self._codec.finish_call(self._output.has_items)
        for warning in self._watch.changes():
            self._output.warn(warning)

    def close(self, reason: str) -> None:
        try:
            list(results(self._spider.closed(reason)))
        finally:
            for key, value in sorted(self._spider.crawler.stats.get_stats().items()):
                self._spider.logger.info("%s = %s", key, value)


def _host(domain: str) -> str:
    """The host in an entry of `allowed_domains`, which may have a scheme, a port or a path by mistake."""
    try:
        host = urlsplit(domain if "://" in domain else f"//{domain}").hostname or domain
    except ValueError:
        return domain  # mocra reports it.
    return f"[{host}]" if ":" in host else host.lstrip(".")
