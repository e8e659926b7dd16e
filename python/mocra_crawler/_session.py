"""Answers mocra's calls with one spider."""

from __future__ import annotations

import dataclasses
import os
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from typing import Any

from ._data import encode_item, is_item
from ._description import describe, handles_status
from ._frames import VERSION, Channel, Disconnected, Message
from ._requests import RequestCodec, paired
from ._results import not_an_output, results
from ._state import StateWatch
from .errors import CloseSpider, CrawlWarning, Failure, HttpError, SpiderError, download_error
from .request import Request
from .response import Response
from .spider import Spider

# Returns the spider for a `hello`, the digest of its code and arguments, and warnings.
Factory = Callable[[Message], tuple[Spider, str, list[str]]]

_CHUNK_COUNT = 1000
_CHUNK_BYTES = 1 << 20
# Seeds that come slowly are passed on after this many seconds.
_SEEDS_SECONDS = 0.5
_TRACEBACK_MAX = 16_000
_PACKAGE = os.path.dirname(__file__) + os.sep


def explain(error: BaseException) -> str:
    """One line with the error and its place, and then the traceback from the spider's first frame on."""
    if isinstance(error, SpiderError):
        return str(error)
    details = traceback.TracebackException.from_exception(error)
    own = [frame for frame in details.stack if not frame.filename.startswith((_PACKAGE, "<frozen "))]
    if own:
        del details.stack[: details.stack.index(own[0])]
    place = next((frame for frame in own[::-1] if frame.filename == own[0].filename), None)
    where = f" ({os.path.basename(place.filename)}:{place.lineno})" if place else ""
    summary = " ".join(f"{type(error).__name__}: {error}".split())[:300]
    text = "".join(details.format()).rstrip()
    if len(text) > _TRACEBACK_MAX:
        text = f"{text[: _TRACEBACK_MAX // 2]}\n…\n{text[-_TRACEBACK_MAX // 2 :]}"
    return f"{summary}{where}\n{text}"


def serve(channel: Channel, hello: Message, factory: Factory) -> None:
    """Returns when mocra has closed the spider or has gone, or if the spider cannot be loaded."""
    try:
        try:
            if hello.get("version") != VERSION:
                raise SpiderError(
                    "mocra and mocra-crawler speak different protocols: install matching versions"
                )
            spider, digest, warnings = factory(hello)
            description = describe(spider, digest, warnings)
        except (Exception, SystemExit) as error:
            return channel.send({"type": "error", "message": explain(error)})
        channel.send(description)
        Session(channel, spider, lambda: factory(hello)[0]).run()
    except Disconnected:
        pass


class Session:
    def __init__(self, channel: Channel, spider: Spider, create: Callable[[], Spider]) -> None:
        self._channel, self._create = channel, create
        self._warnings: list[CrawlWarning] = []
        self._use(spider)
        self._stop_reason: str | None = None
        self._seeds: Iterator[Any] | None = None
        self._position = 0
        self._shown: set[tuple[type, str]] = set()

    def _use(self, spider: Spider) -> None:
        self._spider = spider
        self._codec = RequestCodec(spider, self._warnings.append)
        self._watch = StateWatch(spider)

    def _renew(self) -> None:
        """Replaces the spider, because an earlier `start` may have consumed its generators."""
        spider = self._create()
        for name in ("start_urls", "sitemap_urls"):
            urls = getattr(spider, name, None)
            if isinstance(urls, Iterator) and urls is getattr(self._spider, name, None):
                raise SpiderError(f"start must run again, but {name} can be read only once: make it a list")
        spider.crawler.stats = self._spider.crawler.stats
        self._use(spider)

    def run(self) -> None:
        while (message := self._channel.receive())["type"] != "close":
            try:
                reply = self._start(message) if message["type"] == "start" else self._page(message)
                self._warnings.extend(self._watch.changes())
                if self._warnings:
                    reply["warnings"] = [dataclasses.asdict(warning) for warning in self._warnings]
                    self._warnings.clear()
                self._channel.send(reply | {"type": "done", "id": message["id"]})
            except (Exception, SystemExit) as error:
                self._channel.send({"type": "error", "id": message["id"], "message": self._report(error)})
        self._close(self._stop_reason or message["reason"])

    def _report(self, error: BaseException) -> str:
        """Prints the first error of each kind and place, since its dead letter follows only after a retry."""
        text = explain(error)
        key = (type(error), text.partition("\n")[0].rpartition(" (")[2])
        if key not in self._shown:
            self._shown.add(key)
            print(text.partition("\n")[2] or text, file=sys.stderr)
        return text

    def _close(self, reason: str) -> None:
        try:
            list(results(self._spider.closed(reason)))
        except Exception as error:
            self._report(error)
        for key, value in sorted(self._spider.crawler.stats.get_stats().items()):
            self._spider.logger.info("%s = %s", key, value)

    def _start(self, message: Message) -> Message:
        if message["first"] and self._seeds is not None:
            self._renew()
        if message["first"] or self._seeds is None:
            self._seeds, self._position = results(self._spider.start()), 0
        deadline, has_more = time.monotonic() + _SEEDS_SECONDS, False
        output = _Output(self._channel, message["id"])
        for count, value in enumerate(self._seeds, 1):
            if isinstance(value, Request):
                output.add_request(self._codec.encode(value))
                self._position += 1
            elif isinstance(value, CrawlWarning):
                self._warnings.append(value)
            elif value is not None:
                raise TypeError(f"start may yield only requests, not a {type(value).__name__}")
            if has_more := count >= _CHUNK_COUNT or time.monotonic() > deadline:
                break
        if not has_more and self._position == 0:
            self._warnings.append(
                CrawlWarning("spider_no_seeds", "it has no start request", "set start_urls")
            )
        return output.rest() | {"position": self._position, "more": has_more}

    def _page(self, message: Message) -> Message:
        request = self._codec.decode(message["request"])
        output = _Output(self._channel, message["id"])
        try:
            for value in results(self._call(message, request)):
                if isinstance(value, Request):
                    output.add_request(self._codec.encode(value, request.link))
                elif isinstance(value, CrawlWarning):
                    self._warnings.append(value)
                elif is_item(value):
                    output.add_item(encode_item(value))
                elif value is not None:
                    raise not_an_output(value)
        except CloseSpider as stop:
            self._stop_reason = self._stop_reason or stop.reason
            self._spider.logger.info("stopping the crawl: %s", stop.reason)
            return output.rest() | {"stop": True}
        return output.rest()

    def _call(self, message: Message, request: Request) -> Any:
        error: Exception
        if message["type"] == "failure":
            error = download_error(message["kind"], message["message"])
        else:
            response = Response(
                request.link, message["status"], paired(message["headers"]), message["body"], request
            )
            if handles_status(self._spider, request.meta, response.status):
                return (request.callback or self._spider.parse)(response, **request.cb_kwargs)
            error = HttpError(response)
        return request.errback(Failure(error, request)) if request.errback else None


class _Output:
    """Sends a call's output in chunks, so that no frame is too large."""

    def __init__(self, channel: Channel, call: int) -> None:
        self._channel, self._call = channel, call
        self._items: list[str] = []
        self._requests: list[Message] = []
        self._bytes = 0

    def add_item(self, text: str) -> None:
        self._items.append(text)
        self._added(len(text))

    def add_request(self, fields: Message) -> None:
        self._requests.append(fields)
        self._added(len(fields["url"]) + len(fields.get("context", "")) + len(fields.get("body", b"")))

    def _added(self, size: int) -> None:
        self._bytes += size + _CHUNK_BYTES // _CHUNK_COUNT
        if self._bytes >= _CHUNK_BYTES:
            self._channel.send(self.rest() | {"type": "output", "id": self._call})

    def rest(self) -> Message:
        rest = {"items": self._items, "requests": self._requests}
        self._items, self._requests, self._bytes = [], [], 0
        return rest
