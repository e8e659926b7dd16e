"""The part of `crawler.engine` that a worker can provide."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine
from types import SimpleNamespace
from typing import Any

from scrapy import Request, Spider
from scrapy.http import Response
from twisted.internet.defer import Deferred, succeed

from .._output import Output

Download = Callable[[Request], Coroutine[Any, Any, Response]]


class Engine:
    running = True

    def __init__(self, spider: Spider, output: Output) -> None:
        self.spider = spider
        self._output = output
        #: The requests of `crawl`, and the downloads in flight. A call ends only when both are empty.
        self.scheduled: deque[Request] = deque()
        self.downloads: set[asyncio.Task[Response]] = set()

    def attach(self, components: dict[str, list[Any]], download: Download) -> None:
        """Puts the components where `crawler.get_item_pipeline` and its siblings look for them."""
        managers = {kind: SimpleNamespace(middlewares=listed) for kind, listed in components.items()}
        self.downloader = SimpleNamespace(middleware=managers["DOWNLOADER_MIDDLEWARES"])
        self.scraper = SimpleNamespace(
            spidermw=managers["SPIDER_MIDDLEWARES"], itemproc=managers["ITEM_PIPELINES"]
        )
        self._download = download

    def crawl(self, request: Request) -> None:
        self.scheduled.append(request)

    def download(self, request: Request) -> Deferred[Response]:
        return Deferred.fromFuture(self._begin(request))

    async def download_async(self, request: Request) -> Response:
        return await self._begin(request)

    def close_spider(self, spider: Spider | None = None, reason: str = "cancelled") -> Deferred[None]:
        self._output.stop(reason)
        return succeed(None)

    async def close_spider_async(self, *, reason: str = "cancelled", **options: object) -> None:
        self._output.stop(reason)

    def _begin(self, request: Request) -> asyncio.Task[Response]:
        task = asyncio.create_task(self._download(request))
        self.downloads.add(task)
        task.add_done_callback(self.downloads.discard)
        return task

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(f"crawler.engine.{name} is not available in mocra")
