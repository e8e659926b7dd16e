"""The path of a request to mocra, and of its response through the spider to the pipelines."""

from __future__ import annotations

import asyncio
import logging
from typing import Any

from scrapy import Request, Spider, signals
from scrapy.exceptions import CloseSpider, IgnoreRequest
from scrapy.http import Response
from scrapy.spidermiddlewares.httperror import HttpError

from .._frames import Message
from .._output import Output
from .._settings import OVERLOADED
from ..errors import SpiderError
from .components import is_built_in
from .downloader_middleware import DownloaderMiddleware, DownloadPlan
from .implied_headers import Implied, ImpliedHeaders
from .messages import NO_ERRBACK, ScrapyCodec, count_download, download_error, response_of
from .pipelines import Pipelines
from .proxies import take_proxy
from .settings import filters_duplicates
from .spider_middleware import Results, SpiderMiddleware, failure_of, iterate

# How often downloader middleware may replace one request before it is sent.
_REPLACEMENTS_MAX = 20
# In `meta`: the middleware has changed the request's identity, and need not see it again.
_PREPARED = "_prepared"
_DIRECT = "robots.txt is not fetched through meta['proxy']: to hide this machine's address, also use --proxy"


class Scraper:
    """As in Scrapy, an error in one item or request does not affect the others."""

    def __init__(
        self,
        spider: Spider,
        components: dict[str, list[Any]],
        plan: DownloadPlan,
        pipelines: Pipelines,
        codec: ScrapyCodec,
        output: Output,
    ) -> None:
        crawler: Any = spider.crawler
        self._crawler = crawler
        self._spider = spider
        self._send = crawler.signals.send
        self._codec = codec
        self._output = output
        self._plan = plan
        self._pipelines = pipelines
        listed = plan.for_pages(components["DOWNLOADER_MIDDLEWARES"])
        self._downloads = DownloaderMiddleware(listed, spider)
        # Scrapy's own edits need no call before each attempt. Its offsite filter gets a signal instead.
        editors = [one for one in listed if is_built_in(one) and not hasattr(one, "request_scheduled")]
        self._queueing = DownloaderMiddleware(editors, spider)
        self._implied = [one for one in listed if isinstance(one, ImpliedHeaders)]
        self.middleware = SpiderMiddleware(components["SPIDER_MIDDLEWARES"], spider)
        settings = crawler.settings
        self._filters = filters_duplicates(settings)
        self._has_fingerprinter = not is_built_in(crawler.request_fingerprinter)
        self._items_max = max(settings.getint("CONCURRENT_ITEMS"), 1)
        self._warns_of_robots = settings.getbool("ROBOTSTXT_OBEY") or not settings.getpriority(
            "ROBOTSTXT_OBEY"
        )

    async def page(self, message: Message) -> Message | None:
        fields = message["request"]
        request = self._codec.decode(fields)
        if message["type"] == "attempt":
            return await self._attempt(request, "redirects" in fields)
        count_download(self._crawler.stats, message)
        for headers in self._implied:
            headers.process_request(request)
        if "sent_cookies" in fields:
            request.headers.setdefault("Cookie", Implied(fields["sent_cookies"].encode()))
        if message["type"] == "failure":
            error = download_error(message["kind"], message["message"])
            # A proxy's failure stays a dead letter, unless the project handles it.
            await self._failed(request, error, is_reported=message["kind"] != "proxy")
        # mocra has followed the redirects, which may have left `allowed_domains`.
        elif "redirects" not in fields or self._plan.prepares or await self._is_wanted(request):
            await self._received(request, response_of(message, request))
        return None

    async def schedule(self, request: Request, is_sent_at_once: bool = False) -> None:
        middleware = self._downloads if is_sent_at_once else self._queueing
        for _ in range(_REPLACEMENTS_MAX):
            if not await self._is_wanted(request):
                return
            try:
                replacement = await middleware.process_request(request)
            except Exception as error:
                return await self._failed(request, error, is_reported=False)
            if replacement is None:
                if is_sent_at_once and take_proxy(request):
                    raise SpiderError("mocra parse does not use meta['proxy']")
                return self._output.add_request(self._encode(request))
            if isinstance(replacement, Response):
                return await self._received(request, replacement)
            request = replacement
        raise SpiderError(f"downloader middleware keeps replacing the request for {request.url}")

    def _encode(self, request: Request) -> Message:
        is_retry = request.meta.pop("skip_dupefilter_once", False)
        fields = self._codec.encode(request)
        if self._downloads.sees_failures:
            fields.setdefault("errback", NO_ERRBACK)
        if is_retry or not self._filters:
            fields["dont_filter"] = True
        if self._plan.sees_retries:
            fields["max_retries"] = 0
        if request.meta.get("proxy"):
            fields["attempts"] = True
        if self._has_fingerprinter:
            fields["fingerprint"] = self._crawler.request_fingerprinter.fingerprint(request).hex()
        return fields

    async def _attempt(self, request: Request, is_redirect: bool) -> Message | None:
        """Runs `process_request` just before mocra sends the request."""
        if is_redirect and not await self._is_wanted(request):
            return None
        identity = (request.url, request.method, request.body)
        try:
            is_prepared = request.meta.pop(_PREPARED, False)
            result = None if is_prepared else await self._downloads.process_request(request)
        except Exception as error:
            await self._failed(request, error, is_reported=False)
            return None
        if isinstance(result, Response):
            await self._received(request, result)
            return {"status": result.status}
        if result is None and identity != (request.url, request.method, request.body):
            request.meta.update({_PREPARED: True, "skip_dupefilter_once": True})
            result = request
        if result is not None:
            await self.schedule(result)
            return None
        if (proxy := take_proxy(request)) and self._warns_of_robots:
            self._warns_of_robots = False
            logging.getLogger("mocra").warning(_DIRECT)
        return {"send": True, "requests": [self._encode(request) | {"proxy": proxy}]}

    async def _is_wanted(self, request: Request) -> bool:
        try:
            await self._send(signals.request_scheduled, request=request, spider=self._spider)
        except IgnoreRequest:
            return False
        return True

    async def _received(self, request: Request, response: Response) -> None:
        try:
            result = await self._downloads.process_response(request, response)
        except Exception as error:
            return await self._call_errback(request, error, is_reported=False)
        if isinstance(result, Request):
            return await self.schedule(result)
        request = result.request = result.request or request
        await self._send(signals.response_received, response=result, request=request, spider=self._spider)
        results, rejection = self.middleware.scrape(result, request)
        await self._consume(results, result)
        if isinstance(rejection, HttpError) and result.status in OVERLOADED and request.errback is None:
            # Only the middleware kept mocra from making this a dead letter.
            raise SpiderError(f"the server returned status {result.status}")

    async def _failed(self, request: Request, error: Exception, is_reported: bool = True) -> None:
        """`is_reported` says that mocra has counted the error, so that it needs no dead letter."""
        result = await self._downloads.process_exception(request, error)
        if isinstance(result, Request):
            await self.schedule(result)
        elif result is not None:
            await self._received(request, result)
        else:
            await self._call_errback(request, error, is_reported)

    async def _call_errback(self, request: Request, error: Exception, is_reported: bool) -> None:
        async def results() -> Results:
            try:
                if request.errback is None:
                    raise error
                async for value in iterate(request.errback(failure_of(error, request))):
                    yield value
            except Exception as raised:
                if raised is not error or not (is_reported or isinstance(error, IgnoreRequest)):
                    raise

        await self._consume(results(), None)

    async def _consume(self, results: Results, response: Response | None) -> None:
        items: set[asyncio.Task[None]] = set()
        try:
            async for value in results:
                if isinstance(value, Request) or not self._pipelines.is_async:
                    await self.add(value, response)
                    continue
                task = asyncio.create_task(self.add(value, response))
                items.add(task)
                task.add_done_callback(items.discard)
                # The pipelines begin before the callback can change the item.
                await asyncio.sleep(0)
                while len(items) >= self._items_max:
                    await asyncio.wait(items, return_when=asyncio.FIRST_COMPLETED)
        except CloseSpider as stop:
            self._output.stop(stop.reason)
        except Exception as error:
            self._fail(error)
            for name in ("count", type(error).__name__):
                self._crawler.stats.inc_value(f"spider_exceptions/{name}")
            failure = failure_of(error, response.request) if response and response.request else None
            if failure is not None:
                await self._send(
                    signals.spider_error, failure=failure, response=response, spider=self._spider
                )
        finally:
            if items:
                await asyncio.wait(items)

    async def add(self, value: Any, response: Response | None) -> None:
        try:
            if isinstance(value, Request):
                await self.schedule(value)
            elif value is not None:
                await self._pipelines.process(value, response)
        except CloseSpider as stop:
            self._output.stop(stop.reason)
        except Exception as error:
            self._fail(error)

    def _fail(self, error: Exception) -> None:
        self._output.fail(error)
        # Scrapy would have logged it.
        self._crawler.stats.inc_value("log_count/ERROR")
