"""Passes requests, responses and download errors through the downloader middleware."""

from __future__ import annotations

from typing import Any

from scrapy import Request, Spider
from scrapy.http import Response

from ..errors import SpiderError
from .components import is_built_in, method_of, methods_of, name_of, resolved


class DownloaderMiddleware:
    def __init__(self, middleware: list[Any], spider: Spider) -> None:
        # Scrapy's offsite filter has seen the request already, through the signal request_scheduled.
        editors = [one for one in middleware if not (is_built_in(one) and hasattr(one, "request_scheduled"))]
        methods = ((name_of(one), method_of(one, "process_request", 1, spider)) for one in editors)
        self._requests = [(name, method) for name, method in methods if method]
        self._responses = methods_of(middleware[::-1], "process_response", 2, spider)
        self._exceptions = methods_of(middleware[::-1], "process_exception", 2, spider)
        #: Whether a middleware may react to error statuses and to failed downloads.
        self.sees_failures = bool(self._responses or self._exceptions)

    async def process_request(self, request: Request) -> Request | None:
        """Edits the request, or returns one that takes its place."""
        for name, method in self._requests:
            if (result := method(request)) is None or (result := await resolved(result)) is None:
                continue
            if isinstance(result, Request):
                return result
            raise SpiderError(
                f"{name}.process_request returned a {name_of(result)}, but mocra fetches every page itself:"
                " disable the middleware, and add --render always for a browser"
            )
        return None

    async def process_response(self, request: Request, response: Response) -> Request | Response:
        for method in self._responses:
            result = await resolved(method(request, response))
            if isinstance(result, Request):
                return result
            if not isinstance(result, Response):
                raise TypeError(f"process_response must return a response or a request, not {result!r}")
            response = result
        return response

    async def process_exception(self, request: Request, error: Exception) -> Request | Response | None:
        for method in self._exceptions:
            result: Request | Response | None = await resolved(method(request, error))
            if result is not None:
                return result
        return None
