"""Requests to and from their form in the worker protocol."""

from __future__ import annotations

import json
from collections.abc import Callable
from types import MethodType
from typing import Any

from ._data import ContextCodec
from ._description import handles_status
from ._frames import Message
from .errors import CrawlWarning
from .request import Callback, Request
from .spider import Spider

# mocra sets these for each response, so a request that copies `response.meta` need not store them.
_PROVIDED = ("depth", "redirect_urls")
_PROVIDED_IN_STREAM = (*_PROVIDED, "task_id", "task_meta")
# Keys of Scrapy and its plugins that have no effect, with what to use instead.
_IGNORED = {
    "dont_redirect": "mocra always follows redirects; response.meta['redirect_urls'] lists them",
    "dont_merge_cookies": "give the request a jar of its own with meta['cookiejar']",
    "dont_obey_robotstxt": "use --robots ignore",
    "playwright": "use Request(render='always')",
    "splash": "use Request(render='always')",
}


def paired(texts: list[str]) -> list[tuple[str, str]]:
    return list(zip(texts[::2], texts[1::2], strict=True))


class RequestCodec:
    def __init__(self, spider: Spider, warn: Callable[[CrawlWarning], None]) -> None:
        self._spider, self._warn = spider, warn
        self._context = ContextCodec(type(spider))
        self._names: dict[object, str] = {}
        self._provided: tuple[str, ...] = _PROVIDED
        self._statuses = self._listed_statuses({})

    def encode(self, request: Request, page_url: str | None = None) -> Message:
        fields: Message = {"url": request.link}
        if request.base is not None and request.base != page_url:
            fields["base"] = request.base
        if request.callback is not None and (name := self._name(request.callback)) != "parse":
            fields["callback"] = name
        if request.errback is not None:
            fields["errback"] = self._name(request.errback)
        if request.method != "GET":
            fields["method"] = request.method
        if request.headers:
            fields["headers"] = request.headers.flattened()
        if request.cookies:
            fields["cookies"] = [_text(part) for cookie in request.cookies.items() for part in cookie]
        for key in ("body", "priority", "render"):
            if value := getattr(request, key):
                fields[key] = value
        if request.dont_filter:
            fields["dont_filter"] = True
        meta = request.meta and {key: one for key, one in request.meta.items() if key not in self._provided}
        if meta:
            fields.update(self._options(meta))
        if statuses := self._listed_statuses(meta) if meta else self._statuses:
            fields["statuses"] = statuses
        if meta or request.cb_kwargs:
            fields["context"] = self._context.encode([request.cb_kwargs, meta])
        return fields

    def decode(self, fields: Message) -> Request:
        request = Request(
            fields["url"],
            self._method(fields.get("callback")),
            fields.get("method", "GET"),
            paired(fields["headers"]) if "headers" in fields else None,
            fields.get("body"),
            priority=fields.get("priority", 0),
            errback=self._method(fields.get("errback")),
        )
        if "context" in fields:
            request.cb_kwargs, request.meta = self._context.decode(fields["context"])
        request.meta["depth"] = fields.get("depth", 0)
        if "redirects" in fields:
            request.meta["redirect_urls"] = fields["redirects"]
        self._provided = _PROVIDED_IN_STREAM if "task_id" in fields else _PROVIDED
        if "task_id" in fields:
            request.meta.update(task_id=fields["task_id"], task_meta=json.loads(fields["task_meta"] or "{}"))
        return request

    def _listed_statuses(self, meta: dict[str, Any]) -> str:
        """The statuses that the callback takes, among those that mocra would make a dead letter."""
        return " ".join(str(status) for status in (429, 503) if handles_status(self._spider, meta, status))

    def _options(self, meta: dict[str, Any]) -> Message:
        """What the keys of `meta` that Scrapy interprets mean for the fetch."""
        if meta.get("proxy"):
            raise ValueError("meta['proxy'] is not supported: use --proxy")
        for key in _IGNORED.keys() & meta.keys():
            if meta[key]:
                self._warn(CrawlWarning("spider_meta_ignored", "the key has no effect", _IGNORED[key], key))
        options: Message = {}
        if meta.get("download_timeout"):
            options["timeout_ms"] = round(float(meta["download_timeout"]) * 1000)
        if meta.get("dont_retry") or meta.get("max_retry_times") is not None:
            options["max_retries"] = 0 if meta.get("dont_retry") else int(meta["max_retry_times"])
        if meta.get("cookiejar") is not None:
            options["session"] = f"jar {meta['cookiejar']}"
        return options

    def _name(self, callback: Callback) -> str:
        if isinstance(callback, MethodType) and callback.__self__ is self._spider:
            function = callback.__func__
            if function not in self._names:
                # A decorator may have changed the function's own name.
                members = (member for kind in type(self._spider).__mro__ for member in vars(kind).items())
                for name, value in members:
                    if value is function and getattr(self._spider, name) == callback:
                        self._names.setdefault(function, name)
            if function in self._names:
                return self._names[function]
        raise TypeError(
            f"the callback {getattr(callback, '__name__', callback)!r} is not a method of the spider, so it"
            " cannot be stored: use a method, and pass its data in cb_kwargs"
        )

    def _method(self, name: str | None) -> Callback | None:
        if name is None:
            return None
        method = None if name.startswith("__") else getattr(self._spider, name, None)
        if not isinstance(method, MethodType) or method.__self__ is not self._spider:
            raise LookupError(f"the request names the callback {name!r}, which the spider does not have")
        return method


def _text(value: object) -> str:
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)
