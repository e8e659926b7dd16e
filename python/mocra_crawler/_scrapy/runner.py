"""Runs a `scrapy.Spider` with its project."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import hashlib
import logging
import sys
import threading
import time
from collections.abc import Awaitable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from scrapy import Request, Spider, signals
from scrapy.exceptions import CloseSpider, DontCloseSpider
from scrapy.utils.log import LogCounterHandler, configure_logging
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
from .crawler import create_crawler
from .downloader_middleware import DownloaderMiddleware, DownloadPlan
from .engine import Engine
from .feeds import exported_feeds, feeds_of
from .fetches import Fetches
from .files import OpenFiles, keep_overwritten_files
from .implied_headers import with_implied_headers
from .messages import ALWAYS_SENT, ScrapyCodec
from .pipelines import Pipelines
from .project import project_settings
from .resume import SETTING, ResumeGuard, resume_choice
from .scraper import Scraper
from .settings import SCRAPY_KEYS, ignored_settings, own_settings
from .start_time import StartTime

_ITEM_AT_START = "start yielded an item, but mocra stores items only with a page: yield it from a callback"
# Scrapy reads up to 1 GiB, but dozens of responses may wait for a worker.
_RESPONSE_BYTES_MAX = 256 << 20
_CLOSE_SECONDS = 3600


class ScrapyRunner:
    """Creates the project's components only for a run, because their constructors may open files."""

    # The components hold the spider, so it cannot be replaced.
    retries_start = False
    awaits_idle = False

    def __init__(self, kind: type[Spider], digest: str, hello: Message, output: Output) -> None:
        self._hello, self._output, self._digest = hello, output, digest
        if hello.get("revision", 0) < 2:
            raise SpiderError(
                "mocra is older than mocra-crawler, and cannot run its Scrapy projects: upgrade mocra"
            )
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
        if not hello["node"]:
            self._own.setdefault("DOWNLOAD_MAXSIZE", _RESPONSE_BYTES_MAX)
        resume_choice(self._spider)
        self._close_seconds = settings.getfloat("MOCRA_CLOSE_TIMEOUT", _CLOSE_SECONDS)
        # mocra applies this limit, so that a flag can override it and a resume keeps the count.
        settings.set("CLOSESPIDER_PAGECOUNT", 0, priority="cmdline")
        settings.freeze()
        self._classes = {name: components.enabled(settings, name) for name in components.KINDS}
        if hello.get("pipelines") is False:
            self._classes["ITEM_PIPELINES"] = []
        checks.refuse_unsupported(settings, self._classes["ITEM_PIPELINES"], hello.get("workers", 1))
        self._exported = exported_feeds(settings) if hello["feeds"] and hello["workers"] == 1 else []
        self._warnings = crawler.signals.unserved()
        self._plan = DownloadPlan(self._classes["DOWNLOADER_MIDDLEWARES"], settings)
        taken = {"REDIRECT_ENABLED": False} if self._plan.redirects else {}
        self._codec = ScrapyCodec(self._spider, self._own | taken, output.warn)
        self._codec.keeps_cookies = self._plan.prepares
        sent = [name for name, value in self._default_headers().items() if value is not None]
        self._codec.default_headers = frozenset(to_bytes(name).lower() for name in (*sent, *ALWAYS_SENT))
        self._engine = Engine(self._spider, output)
        self._has_idled = False
        self._files = OpenFiles()
        self._start_time = StartTime(hello)
        if hello.get("run") or hello.get("trial"):
            self._guard = ResumeGuard(self._spider, self._classes, hello, bool(self._exported))
            # Since Scrapy 2.20, `await request` finds its engine through this variable.
            if active := getattr(sys.modules[Request.__module__], "_active_crawler", None):
                active.set(crawler)
            self._loop.run_until_complete(self._open())
        elif self._exported:
            self._exports().check_paths()

    def _exports(self) -> Any:
        """Raises if Scrapy rejects the feeds."""
        from .exports import Exports

        return Exports(self._crawler, self._exported, self._start_time.value)

    def _default_headers(self) -> dict[Any, Any]:
        return dict(self._crawler.settings.getdict("DEFAULT_REQUEST_HEADERS"))

    def describe(self) -> Message:
        description = describe(self._spider, self._own, SCRAPY_KEYS)
        if self._hello.get("run"):
            # mocra has the rest from an earlier worker.
            return description | {"warnings": []}
        feeds, warnings = feeds_of(self._spider, self._crawler.settings, self._exported)
        warnings += self._warnings + checks.code_warnings(self._spider, sum(self._classes.values(), []))
        warnings += checks.version_warnings() + checks.project_warnings(
            Path(self._hello["spider"]), self._project
        )
        if ignored := ignored_settings(self._own):
            warnings.append(f"these Scrapy settings have no effect in mocra: {', '.join(ignored)}")
        headers = {"User-Agent": self._crawler.settings["USER_AGENT"]} | self._default_headers()
        unset = {to_bytes(name).decode().title() for name, value in headers.items() if value is None}
        for name in sorted(unset.intersection(ALWAYS_SENT)):
            warnings.append(f"the settings set the header {name} to None, but mocra sends its own value")
        code = code_digest(set(sys.modules), self._project) if self._project else ""
        settings = [
            text for pair in paired(self._hello.get("settings", [])) if pair[0] != SETTING for text in pair
        ]
        given = [self._digest, code, self._hello["arguments"], settings or None]
        description |= {"attempts": self._plan.prepares, "tolerant": True}
        digest = hashlib.sha256(repr(given).encode()).hexdigest()
        return description | {"digest": digest, "feeds": feeds, "warnings": warnings}

    async def _open(self) -> None:
        crawler, spider = self._crawler, self._spider
        logging.getLogger().handlers.clear()
        configure_logging(crawler.settings)
        if isinstance(_reactor(), AsyncioSelectorReactor):
            # Starts Twisted's thread pool. The reactor's events run on this loop, during mocra's calls.
            _reactor().startRunning(installSignalHandlers=False)
        if self._guard.is_restart:
            self._note_restart()
        crawler.engine = self._engine
        self._files.install()
        self._create_components()
        crawler.crawling = True
        await self._pipelines.open()
        await self._call_stats("open_spider")
        await crawler.signals.send(signals.spider_opened, spider=spider)
        await crawler.signals.send(signals.engine_started)
        await self._guard.replay(self._pipelines)
        await self._settle()
        self._report_unserved()
        self._watch = StateWatch(spider)
        # Every full collection would otherwise visit the objects of Scrapy's many modules.
        gc.freeze()

    def _create_components(self) -> None:
        crawler = self._crawler
        spider = self._spider
        listed = self._classes | {"EXTENSIONS": self._start_time.among(self._classes["EXTENSIONS"])}
        created = {name: components.create(classes, crawler) for name, classes in listed.items()}
        crawler.extensions = SimpleNamespace(middlewares=created["EXTENSIONS"])
        middleware = with_implied_headers(
            created["DOWNLOADER_MIDDLEWARES"], self._default_headers(), self._hello.get("user_agent")
        )
        created["DOWNLOADER_MIDDLEWARES"] = middleware
        # Signals hold their receivers only weakly.
        self._components = created
        self._own_components = [one for one in sum(created.values(), []) if not components.is_built_in(one)]
        self._pipelines = Pipelines(created["ITEM_PIPELINES"], spider, self._output, self._guard.journal)
        # The calls of a worker that has died also go to those that are still running.
        self._pipelines.may_repeat = self._guard.is_restart or self._hello["workers"] > 1
        self._scraper = Scraper(spider, created, self._plan, self._pipelines, self._codec, self._output)
        self._fetches = Fetches(
            DownloaderMiddleware(middleware, spider),
            self._codec,
            self._output,
            crawler.stats,
            self._hello["trial"],
        )
        self._engine.attach(created, self._fetches.download)
        # Later versions of Scrapy have an extension for this.
        if not any(path.endswith(".LogCount") for path in crawler.settings["EXTENSIONS_BASE"]):
            logging.root.addHandler(LogCounterHandler(crawler, level=crawler.settings["LOG_LEVEL"]))

    def _note_restart(self) -> None:
        if self._guard.stateful:
            keep_overwritten_files(self._output.warn)
        if pipelines := self._classes["ITEM_PIPELINES"]:
            cause = (
                f"{', '.join(map(components.name_of, pipelines))}: a new worker has restarted the pipelines,"
                " which have forgotten the earlier items and may get the last ones again"
            )
            remedy = "check what the pipelines count or store; the outputs lack the items that they drop"
            self._output.warn(CrawlWarning("spider_pipelines_restarted", cause, remedy))

    def _report_unserved(self, *further: str) -> None:
        if not self._exported:
            further += ("feed_exporter_closed", "feed_slot_closed")
        if not self._hello["standalone"]:
            further += ("spider_idle",)
        for text in self._crawler.signals.unserved(*further):
            print(f"mocra: warning: {text}", file=sys.stderr)

    async def _call_stats(self, name: str, **arguments: str) -> None:
        takes_spider = {"spider": self._spider} if components.PASSES_SPIDER else {}
        await components.resolved(getattr(self._crawler.stats, name)(**takes_spider, **arguments))

    def _run(self, work: Awaitable[Any]) -> Any:
        async def run() -> Any:
            try:
                return await work
            finally:
                await self._settle()

        return self._loop.run_until_complete(run())

    async def _settle(self) -> None:
        """Finishes what the project has begun through `crawler.engine`."""
        engine = self._engine
        while engine.scheduled or engine.downloads:
            if engine.downloads:
                await asyncio.wait(engine.downloads)
            else:
                await self._scraper.add(engine.scheduled.popleft(), None)
        await self._fetches.drain()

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
        self.awaits_idle = self._hello["standalone"] and bool(
            self._crawler.signals.receivers(signals.spider_idle)
        )

    async def _idle(self) -> Message:
        self._has_idled = True
        errors = await self._crawler.signals.errors_of(signals.spider_idle, {"spider": self._spider})
        for error in errors:
            if isinstance(error, CloseSpider):
                self._output.stop(error.reason)
            elif not isinstance(error, DontCloseSpider):
                self._output.fail(error)
        # Lets a task that closes the spider run.
        await asyncio.sleep(0)
        await self._settle()
        is_kept_open = any(isinstance(error, DontCloseSpider) for error in errors)
        return {"idle": self._output.stop_reason is None, "more": is_kept_open}

    def request(self, url: str, callback: str | None, keywords: dict[str, Any], meta: dict[str, Any]) -> None:
        request = Request(url, self._codec.method(callback), cb_kwargs=keywords, meta=meta, dont_filter=True)
        self._run(self._scraper.schedule(request, is_sent_at_once=True))

    def page(self, message: Message) -> Any:
        if message["type"] == "open":
            return None
        if message["type"] == "idle":
            return self._run(self._idle())
        if (journal := self._guard.journal) is None:
            return self._run(self._scraper.page(message))
        request = message["request"]
        parts = (message["type"], request["url"], request.get("body"), request.get("context"))
        key = request.get("key") or hashlib.sha256(repr(parts).encode()).hexdigest()
        for text in journal.begin_page(key):
            self._output.add_item(text)
        try:
            return self._run(self._scraper.page(message))
        finally:
            journal.end_page(None if self._output.failure else key)

    def finish_call(self) -> None:
        try:
            self._files.flush(self._own_components)
        except Exception as error:
            self._output.fail(error)
        self._codec.finish_call(self._output.has_items)
        for warning in self._watch.changes():
            self._output.warn(warning)

    def close(self, reason: str) -> None:
        self._report_unserved(*["spider_idle"] * (reason == "finished" and not self._has_idled))
        try:
            # A node that shuts down cannot wait.
            with _heartbeat(
                self._output, 0 if self._hello["node"] and reason == "shutdown" else self._close_seconds
            ):
                self._loop.run_until_complete(self._close(reason))
            self._files.flush(self._own_components)
            if self._output.failure is None:
                self._guard.closed()
            if reason == "finished":
                self._start_time.finish()
        finally:
            if isinstance(_reactor(), AsyncioSelectorReactor):
                # Twisted's threads would keep the process alive. The reactor stops the loop after them.
                _reactor().stop()
                self._loop.run_forever()

    async def _close(self, reason: str) -> None:
        await self._pipelines.close()
        if self._exported and self._guard.journal:
            is_resumable = "directory" in self._hello and not self._hello["node"]
            try:
                await self._exports().write(self._guard.journal, is_resumable)
            except Exception as error:
                self._output.fail(error)
        try:
            await self._crawler.signals.send(signals.spider_closed, spider=self._spider, reason=reason)
        finally:
            await self._call_stats("close_spider", reason=reason)
            await self._crawler.signals.send(signals.engine_stopped)


@contextlib.contextmanager
def _heartbeat(output: Output, seconds: float) -> Iterator[None]:
    """Reports progress for a while, since an export at closing shows none."""
    is_over = threading.Event()
    deadline = time.monotonic() + seconds

    def beat() -> None:
        while not is_over.wait(0.5) and time.monotonic() < deadline:
            output.progress()

    thread = threading.Thread(target=beat)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def _reactor() -> Any:
    return sys.modules["twisted.internet.reactor"]
