"""Scrapy's requests, responses and items to and from their form in the worker protocol."""

from __future__ import annotations

import base64
import datetime
import functools
import json
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from itemadapter import ItemAdapter
from scrapy import Request, exceptions
from scrapy.http import Headers, Response, TextResponse
from scrapy.responsetypes import responsetypes
from scrapy.utils.serialize import ScrapyJSONEncoder
from twisted.internet import error as twisted_errors
from w3lib.encoding import resolve_encoding

from .._data import encode_item, item_value
from .._frames import Message
from .._meta import IGNORED
from .._requests import BaseCodec, paired
from ..errors import CrawlWarning, SpiderError
from .implied_headers import Implied
from .proxies import take_proxy

# Stands in for an errback, so that mocra passes a request's failure to the downloader middleware.
NO_ERRBACK = "-"
# mocra sends these with every request.
ALWAYS_SENT = ("Accept", "Accept-Encoding", "User-Agent")
_SENT = "a request sets the header to None, but mocra sends its default value"
_SENT_REMEDY = "give it a value, or remove it from DEFAULT_REQUEST_HEADERS if it is there"
# The keys of `meta` that matter to a download that is not stored, or that get a warning.
_FETCH_KEYS = ("cookiejar", "download_timeout", *IGNORED)
_DATES = ScrapyJSONEncoder()


class ScrapyCodec(BaseCodec):
    provided = ("download_latency",)
    #: Whether the project's middleware must find a request's cookies when it is sent.
    keeps_cookies = False
    # The depth that mocra gives the requests of the current page.
    _next_depth: int | None = None
    #: The headers that mocra adds to a request that lacks them, in lower case.
    default_headers: frozenset[bytes] = frozenset()

    def finish_call(self, has_items: bool) -> None:
        super().finish_call(has_items)
        self._next_depth = None

    def _stored_meta(self, request: Request) -> dict[str, Any]:
        meta = super()._stored_meta(request)
        # Scrapy's depth differs from mocra's only after a retry by a middleware, or a reset.
        if "depth" in meta and meta["depth"] == self._next_depth:
            del meta["depth"]
        return meta

    def encode(self, request: Request) -> Message:
        extras = {name: value for name in ("dont_filter", "flags") if (value := getattr(request, name))}
        if request.encoding != "utf-8":
            extras["encoding"] = request.encoding
        if request.cookies and (self.keeps_cookies or request.meta.get("proxy")):
            extras["cookies"] = request.cookies
        fields = self._encode(request, extras)
        fields["url"] = request.url
        if request.headers:
            for name, values in dict.items(request.headers):
                if not values and name.lower() in self.default_headers:
                    self._warn(CrawlWarning("spider_header_sent", _SENT, _SENT_REMEDY, name.decode()))
            pairs = ((name, value) for name, values in dict.items(request.headers) for value in values)
            # mocra offers the encodings that it can decode, and measures the body itself.
            kept = (pair for pair in pairs if pair[0] not in (b"Accept-Encoding", b"Content-Length"))
            kept = (pair for pair in kept if type(pair[1]) is not Implied)
            fields["headers"] = [text.decode(errors="replace") for pair in kept for text in pair]
        return fields

    def encode_awaited(self, request: Request) -> Message:
        proxy = take_proxy(request)
        meta = {key: request.meta[key] for key in _FETCH_KEYS if key in request.meta}
        bare = Request(
            request.url, None, request.method, request.headers, request.body, request.cookies, meta
        )
        return self.encode(bare) | {"proxy": proxy}

    def decode(self, fields: Message) -> Request:
        keywords, meta, extras = self._decode(fields)
        self._next_depth = fields.get("depth", 0) + 1
        if "redirects" in fields:
            meta["redirect_times"] = len(fields["redirects"])
            self._provided += ("redirect_times", "redirect_urls")
            extras.pop("cookies", None)
        if "retries" in fields:
            meta["retry_times"] = max(fields["retries"], meta.get("retry_times", 0))
        errback = fields.get("errback")
        return Request(
            fields["url"],
            self.method(fields.get("callback")),
            fields.get("method", "GET"),
            _headers(fields["headers"]) if "headers" in fields else None,
            fields.get("body"),
            cookies=extras.get("cookies"),
            meta=meta,
            encoding=extras.get("encoding", "utf-8"),
            priority=fields.get("priority", 0),
            dont_filter=extras.get("dont_filter", False),
            errback=None if errback == NO_ERRBACK else self.method(errback),
            flags=extras.get("flags"),
            cb_kwargs=keywords,
        )


def _headers(texts: list[str]) -> dict[str, list[str]]:
    fields: dict[str, list[str]] = {}
    for name, value in paired(texts):
        fields.setdefault(name.lower(), []).append(value)
    return fields


_class_of = functools.lru_cache(256)(responsetypes.from_content_type)


def response_of(message: Message, request: Request) -> Response:
    if message.get("truncated"):
        raise SpiderError(
            f"the response has more than {len(message['body']):,} bytes: raise DOWNLOAD_MAXSIZE"
        )
    request.meta["download_latency"] = message["latency_ms"] / 1000
    fields = _headers(message["headers"])
    # mocra has decoded the body.
    fields.pop("content-encoding", None)
    body, kind = message["body"], _class_of(fields.get("content-type", [""])[-1])
    if kind is Response:
        kind = responsetypes.from_args(headers=Headers(fields), url=request.url, body=body)
    options: dict[str, Any] = {}
    # mocra names UTF-16 as UTF-8, which is what its links and forms use.
    is_read = "charset" in message and issubclass(kind, TextResponse) and b"\0" not in body[:4]
    if is_read:
        options["encoding"] = resolve_encoding(message["charset"])
    response = kind(
        request.url, status=message["status"], headers=fields, body=body, request=request, **options
    )
    if is_read and "text" in message and isinstance(response, TextResponse):
        # Python's codecs lack some characters of the web's encodings.
        response._cached_ubody = message["text"].decode()
    return response


def count_download(stats: Any, message: Message) -> None:
    """Adds a `response`, a `failure` or a `fetched` message to Scrapy's statistics."""
    stats.inc_value("downloader/request_count")
    if "status" in message:
        stats.inc_value("downloader/response_count")
        stats.inc_value(f"downloader/response_status_count/{message['status']}")
    else:
        stats.inc_value("downloader/exception_count")


def download_error(kind: str, message: str) -> Exception:
    """The exception that the installed Scrapy raises for such an error. Older versions raise Twisted's."""
    names = ("DownloadFailedError", "ConnectionLost")
    if kind.startswith("timeout_") or kind == "slow":
        names = ("DownloadTimeoutError", "TimeoutError")
    elif kind == "dns":
        names = ("CannotResolveHostError", "DNSLookupError")
    elif kind in ("connect", "proxy"):
        names = ("DownloadConnectionRefusedError", "ConnectionRefusedError")
    error: Exception = (getattr(exceptions, names[0], None) or getattr(twisted_errors, names[1]))(message)
    return error


def item_text(item: Any, exported: Mapping[str, str] | None, warn: Callable[[CrawlWarning], None]) -> str:
    """Applies the fields' serializers. `exported` has the fields to keep, with their names in the output."""
    if type(item) is dict and exported is None:
        return _encoded(item, warn)
    if not ItemAdapter.is_item(item):
        raise TypeError(f"a callback or a pipeline must give items or requests, not a {type(item).__name__}")
    adapter, fields = ItemAdapter(item), {}
    for name in adapter if exported is None else filter(adapter.__contains__, exported):
        serializer = adapter.get_field_meta(name).get("serializer")
        fields[exported[name] if exported else name] = (
            serializer(adapter[name]) if serializer else adapter[name]
        )
    return _encoded(fields, warn)


def _value(value: object) -> object:
    """The format of a date depends on Scrapy's version."""
    return _DATES.default(value) if isinstance(value, datetime.date | datetime.time) else item_value(value)


def _encoded(fields: dict[str, Any], warn: Callable[[CrawlWarning], None]) -> str:
    try:
        return encode_item(fields, _value)
    except TypeError:
        return encode_item({name: _plain(name, value, warn) for name, value in fields.items()})


def _plain(name: str, field: object, warn: Callable[[CrawlWarning], None]) -> Any:
    """Turns what JSON lacks into text. Scrapy accepts any value, such as the `_id` that pymongo adds."""

    def convert(value: object) -> object:
        try:
            return value.decode() if isinstance(value, bytes | bytearray) else _value(value)
        except UnicodeDecodeError as error:
            cause = "bytes that are not UTF-8 are written as Base64"
            text = base64.b64encode(error.object).decode()
        except TypeError:
            # A selector is a forgotten `.get()`, and the text of an iterator has none of its values.
            if "Selector" in type(value).__name__ or isinstance(value, Iterator):
                raise
            cause, text = f"a value of type {type(value).__name__} is written as its str()", str(value)
        warn(CrawlWarning("spider_field_as_text", cause, "convert or remove the field", f"field {name}"))
        return text

    try:
        return json.loads(json.dumps(field, default=convert))
    except TypeError as error:
        raise TypeError(f"field {name!r}: {error}") from None
