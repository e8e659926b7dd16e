"""The path of a request to mocra, and of its response through the spider to the pipelines."""

from __future__ import annotations

from typing import Any

from scrapy import Request, Spider, signals
from scrapy.exceptions import CloseSpider, IgnoreRequest
from scrapy.http import Response
from scrapy.spidermiddlewares.httperror import HttpError

from .._frames import Message
from .._output import Output
from .._settings import OVERLOADED
from ..errors import SpiderError
from .crawler import Signals
from .downloader_middleware import DownloaderMiddleware
from .messages import NO_ERRBACK, ScrapyCodec, download_error, response_of
from .pipelines import Pipelines
from .settings import filters_duplicates
from .spider_middleware import Results, SpiderMiddleware, failure_of, iterate

# How often downloader middleware may replace one request before it is sent.
_REPLACEMENTS_MAX = 20


class Scraper:
    """As in Scrapy, an error in one item or request does not affect the others."""

    def __init__(self, spider: Spider, components: dict[str, list[Any]], codec: ScrapyCodec, output: Output):
        assert isinstance(spider.crawler.signals, Signals)
        self._spider, self._send, self._codec, self._output = (
            spider,
            spider.crawler.signals.send,
            codec,
            output,
        )
        self._downloads = DownloaderMiddleware(components["DOWNLOADER_MIDDLEWARES"], spider)
        self.middleware = SpiderMiddleware(components["SPIDER_MIDDLEWARES"], spider)
        self.pipelines = Pipelines(components["ITEM_PIPELINES"], spider, output)
        self._filters = filters_duplicates(spider.crawler.settings)

    async def page(self, message: Message) -> None:
        request = self._codec.decode(message["request"])
        if message["type"] == "failure":
            await self._failed(request, download_error(message["kind"], message["message"]))
        # mocra has followed the redirects, which may have left `allowed_domains`.
        elif "redirects" not in message["request"] or await self._is_wanted(request):
            await self._received(request, response_of(message, request))

    async def schedule(self, request: Request) -> None:
        for _ in range(_REPLACEMENTS_MAX):
            if not await self._is_wanted(request):
                return
            try:
                replacement = await self._downloads.process_request(request)
            except SpiderError:
                raise
            except Exception as error:
                return await self._failed(request, error, is_reported=False)
            if replacement is None:
                is_retry = request.meta.pop("skip_dupefilter_once", False)
                fields = self._codec.encode(request)
                if self._downloads.sees_failures:
                    fields.setdefault("errback", NO_ERRBACK)
                if is_retry or not self._filters:
                    fields["dont_filter"] = True
                return self._output.add_request(fields)
            request = replacement
        raise SpiderError(f"downloader middleware keeps replacing the request for {request.url}")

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
        try:
            async for value in results:
                await self.add(value, response)
        except CloseSpider as stop:
            self._output.stop(stop.reason)
        except Exception as error:
            self._output.fail(error)
            failure = failure_of(error, response.request) if response and response.request else None
            if failure is not None:
                await self._send(
                    signals.spider_error, failure=failure, response=response, spider=self._spider
                )

    async def add(self, value: Any, response: Response | None) -> None:
        try:
            if isinstance(value, Request):
                await self.schedule(value)
            elif value is not None:
                await self.pipelines.process(value, response)
        except CloseSpider as stop:
            self._output.stop(stop.reason)
        except Exception as error:
            self._output.fail(error)
