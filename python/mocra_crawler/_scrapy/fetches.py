"""Downloads that a project awaits, such as those of a files pipeline. mocra sends them."""

from __future__ import annotations

import asyncio
import itertools
from concurrent.futures import ThreadPoolExecutor

from scrapy import Request
from scrapy.exceptions import IgnoreRequest
from scrapy.http import Response

from .._frames import Message
from .._output import Output
from ..errors import CrawlWarning, SpiderError
from .downloader_middleware import DownloaderMiddleware
from .messages import ScrapyCodec, count_download, download_error, response_of

# The protocol's limit.
_IN_FLIGHT_MAX = 16
# How often middleware may replace one request, as for a redirect or a retry.
_REPLACEMENTS_MAX = 200
_REFUSALS = ("blocked", "cancelled", "config")


class Fetches:
    def __init__(
        self,
        middleware: DownloaderMiddleware,
        codec: ScrapyCodec,
        output: Output,
        stats: object,
        is_trial: bool,
    ):
        self._stats = stats
        self._middleware = middleware
        self._codec = codec
        self._output = output
        self._is_trial = is_trial
        self._ids = itertools.count(1)
        self._slots = asyncio.Semaphore(_IN_FLIGHT_MAX)
        self._results: dict[int, asyncio.Future[Message]] = {}
        self._thread = ThreadPoolExecutor(1)
        self._reader: asyncio.Task[None] | None = None

    async def download(self, request: Request) -> Response:
        try:
            for _ in range(_REPLACEMENTS_MAX):
                result = await self._attempt(request)
                if isinstance(result, Response):
                    result.request = result.request or request
                    return result
                request = result
            raise SpiderError(f"downloader middleware keeps replacing the request for {request.url}")
        except Exception as error:
            # A media pipeline only logs this, and passes its item on.
            cause = f"downloads that the project awaited have failed: {error}"
            self._output.warn(
                CrawlWarning("spider_download_failed", cause, "see its log", type(error).__name__)
            )
            raise

    async def drain(self) -> None:
        """Waits for the results that nobody awaits any more, since the channel can have only one reader."""
        while self._reader is not None:
            await self._reader

    async def _attempt(self, request: Request) -> Request | Response:
        result: Request | Response | None
        try:
            # The slot comes first, so that what the middleware adds is fresh.
            async with self._slots:
                result = await self._middleware.process_request(request) or await self._fetch(request)
        except Exception as error:
            if (result := await self._middleware.process_exception(request, error)) is None:
                raise
        return (
            result
            if isinstance(result, Request)
            else await self._middleware.process_response(request, result)
        )

    async def _fetch(self, request: Request) -> Response:
        if self._is_trial:
            raise SpiderError(f"mocra parse fetches only one page, and not {request.url}")
        # A cancelled download has left its slot, but is still in flight.
        while len(self._results) >= _IN_FLIGHT_MAX:
            await asyncio.wait(self._results.values(), return_when=asyncio.FIRST_COMPLETED)
        number = next(self._ids)
        self._output.channel.send(self._codec.encode_awaited(request) | {"type": "fetch", "id": number})
        self._results[number] = asyncio.get_running_loop().create_future()
        self._reader = self._reader or asyncio.create_task(self._read())
        message = await asyncio.shield(self._results[number])
        if message.get("kind") in _REFUSALS:
            raise IgnoreRequest(message["message"])
        count_download(self._stats, message)
        if "kind" in message:
            raise download_error(message["kind"], message["message"])
        return response_of(message, request)

    async def _read(self) -> None:
        loop = asyncio.get_running_loop()
        while self._results:
            message = await loop.run_in_executor(self._thread, self._output.channel.receive_fetched)
            self._results.pop(message["id"]).set_result(message)
        self._reader = None
