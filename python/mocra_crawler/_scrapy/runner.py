"""Runs a `scrapy.Spider` with its project."""

from __future__ import annotations

import asyncio
import gc
import hashlib
import logging
import sys
from collections import deque
from collections.abc import Awaitable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from scrapy import Request, Spider, signals
from scrapy.exceptions import CloseSpider
from scrapy.utils.log import configure_logging
from twisted.internet.asyncioreactor import AsyncioSelectorReactor

from .._description import describe
from .._frames import Message
from .._loader import code_digest, project_of
from .._output import Output
from .._requests import paired
from .._state import StateWatch
from ..errors import CrawlWarning, SpiderError
from ..headers import to_bytes
from . import checks, components
from .crawler import Engine, create_crawler
from .feeds import feeds_of
from .files import OpenFiles, keep_overwritten_files
from .messages import ALWAYS_SENT, ScrapyCodec
from .project import project_settings
from .scraper import Scraper
from .settings import SCRAPY_KEYS, ignored_settings, own_settings

_ITEM_AT_START = "start yielded an item, but mocra stores items only with a page: yield it from a callback"


class ScrapyRunner:
    """Creates the project's components only for a run, because their constructors may open files."""

    # The components hold the spider, so it cannot be replaced.
    retries_start = False

    def __init__(self, kind: type[Spider], digest: str, hello: Message, output: Output) -> None:
        self._hello, self._output, self._digest = hello, output, digest
        self._project = project_of(Path(hello["spider"]))
        settings = project_settings(self._project).copy()
        settings.setdict(dict(paired(hello.get("settings") or [])), priority="cmdline")
        settings.set("LOG_LEVEL", "INFO", priority="default")
        # Until `_open` applies the log settings. mocra loads the spider twice.
        logging.getLogger().setLevel(logging.WARNING)
        self._loop = asyncio.get_event_loop()
        crawler: Any = create_crawler(kind, settings, dict(paired(hello["arguments"])))
        self._crawler = crawler
        self._spider: Spider = crawler.spider
        settings = self._crawler.settings
        self._own = own_settings(self._spider, settings)
        # mocra applies this limit, so that a flag can override it and a resume keeps the count.
        settings.set("CLOSESPIDER_PAGECOUNT", 0, priority="cmdline")
        settings.freeze()
        self._classes = {name: components.enabled(settings, name) for name in components.KINDS}
        if hello.get("pipelines") is False:
            self._classes["ITEM_PIPELINES"] = []
        checks.refuse_unsupported(settings, self._classes["ITEM_PIPELINES"], hello.get("workers", 1))
        self._warnings = checks.unserved_signals(self._spider, self._take_unserved())
        self._codec = ScrapyCodec(self._spider, self._own, output.warn)
        sent = [name for name, value in self._default_headers().items() if value is not None]
        self._codec.default_headers = frozenset(to_bytes(name).lower() for name in (*sent, *ALWAYS_SENT))
        # The requests of `crawler.engine.crawl`.
        self._pending: deque[Request] = deque()
        self._files = OpenFiles()
        if hello.get("run") or hello.get("trial"):
            self._loop.run_until_complete(self._open())

    def _default_headers(self) -> dict[Any, Any]:
        return dict(self._crawler.settings.getdict("DEFAULT_REQUEST_HEADERS"))

    def describe(self) -> Message:
        description = describe(self._spider, self._own, SCRAPY_KEYS)
        if self._hello.get("run"):
            # mocra has the rest from an earlier worker.
            return description | {"warnings": []}
        feeds, warnings = feeds_of(self._spider, self._crawler.settings)
        warnings += self._warnings + checks.code_warnings(self._spider, sum(self._classes.values(), []))
        warnings += checks.version_warnings()
        if ignored := ignored_settings(self._own):
            warnings.append(f"these Scrapy settings have no effect in mocra: {', '.join(ignored)}")
        headers = {"User-Agent": self._crawler.settings["USER_AGENT"]} | self._default_headers()
        unset = {to_bytes(name).decode().title() for name, value in headers.items() if value is None}
        for name in sorted(unset.intersection(ALWAYS_SENT)):
            warnings.append(f"the settings set the header {name} to None, but mocra sends its own value")
        code = code_digest(set(sys.modules), self._project) if self._project else ""
        given = [self._digest, code, self._hello["arguments"], self._hello.get("settings")]
        digest = hashlib.sha256(repr(given).encode()).hexdigest()
        return description | {"digest": digest, "feeds": feeds, "warnings": warnings}

    async def _open(self) -> None:
        crawler, spider = self._crawler, self._spider
        logging.getLogger().handlers.clear()
        configure_logging(crawler.settings)
        if isinstance(_reactor(), AsyncioSelectorReactor):
            # Starts Twisted's thread pool. The reactor's events run on this loop, during mocra's calls.
            _reactor().startRunning(installSignalHandlers=False)
        is_restart = bool(self._hello["resumed"] or self._hello.get("restarted"))
        if is_restart:
            self._note_restart()
        crawler.engine = Engine(spider, self._pending.append, self._output)
        self._files.install()
        created = {name: components.create(classes, crawler) for name, classes in self._classes.items()}
        crawler.extensions = SimpleNamespace(middlewares=created["EXTENSIONS"])
        # Signals hold their receivers only weakly.
        self._components = created
        self._scraper = Scraper(spider, created, self._codec, self._output)
        # The calls of a worker that has died also go to those that are still running.
        self._scraper.pipelines.may_repeat = is_restart or self._hello.get("workers", 1) > 1
        crawler.crawling = True
        await self._scraper.pipelines.open()
        await self._call_stats("open_spider")
        await crawler.signals.send(signals.spider_opened, spider=spider)
        await crawler.signals.send(signals.engine_started)
        self._report_unserved()
        self._watch = StateWatch(spider)
        # Every full collection would otherwise visit the objects of Scrapy's many modules.
        gc.freeze()

    def _note_restart(self) -> None:
        if pipelines := self._classes["ITEM_PIPELINES"]:
            keep_overwritten_files(self._output.warn)
            cause = (
                f"{', '.join(map(components.name_of, pipelines))}: a new worker has restarted the pipelines,"
                " which have forgotten the earlier items and may get the last ones again"
            )
            remedy = "check what the pipelines count or store; the outputs lack the items that they drop"
            self._output.warn(CrawlWarning("spider_pipelines_restarted", cause, remedy))

    def _take_unserved(self) -> list[tuple[Any, str]]:
        unserved: list[tuple[Any, str]] = self._crawler.signals.unserved
        self._crawler.signals.unserved = []
        return unserved

    def _report_unserved(self) -> None:
        for text in checks.unserved_signals(self._spider, self._take_unserved()):
            print(f"mocra: warning: {text}", file=sys.stderr)

    async def _call_stats(self, name: str, **arguments: str) -> None:
        takes_spider = {"spider": self._spider} if components.PASSES_SPIDER else {}
        await components.resolved(getattr(self._crawler.stats, name)(**takes_spider, **arguments))

    def _run(self, work: Awaitable[Any]) -> Any:
        async def run() -> Any:
            try:
                return await work
            finally:
                while self._pending:
                    await self._scraper.add(self._pending.popleft(), None)
                self._report_unserved()

        return self._loop.run_until_complete(run())

    def start(self) -> Iterator[None]:
        seeds, end = self._scraper.middleware.start(), object()

        async def add_next() -> bool:
            try:
                value = await anext(seeds, end)
            except CloseSpider as stop:
                self._output.stop(stop.reason)
                return False
            if isinstance(value, Request):
                await self._scraper.add(value, None)
            if self._output.has_items or not (value is None or value is end or isinstance(value, Request)):
                self._output.fail(SpiderError(_ITEM_AT_START))
            return value is not end

        while self._run(add_next()):
            yield

    def request(self, url: str, callback: str | None, keywords: dict[str, Any], meta: dict[str, Any]) -> None:
        request = Request(url, self._codec.method(callback), cb_kwargs=keywords, meta=meta, dont_filter=True)
        self._run(self._scraper.schedule(request))

    def page(self, message: Message) -> None:
        self._run(self._scraper.page(message))

    def finish_call(self) -> None:
        try:
            self._files.flush(self._components["ITEM_PIPELINES"])
        except Exception as error:
            self._output.fail(error)
        self._codec.finish_call(self._output.has_items)
        for warning in self._watch.changes():
            self._output.warn(warning)

    def close(self, reason: str) -> None:
        try:
            self._loop.run_until_complete(self._close(reason))
        finally:
            if isinstance(_reactor(), AsyncioSelectorReactor):
                # Twisted's threads would keep the process alive. The reactor stops the loop after them.
                _reactor().stop()
                self._loop.run_forever()

    async def _close(self, reason: str) -> None:
        await self._scraper.pipelines.close()
        try:
            await self._crawler.signals.send(signals.spider_closed, spider=self._spider, reason=reason)
        finally:
            await self._call_stats("close_spider", reason=reason)
            await self._crawler.signals.send(signals.engine_stopped)


def _reactor() -> Any:
    return sys.modules["twisted.internet.reactor"]
