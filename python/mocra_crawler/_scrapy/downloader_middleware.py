"""Passes requests, responses and download errors through the downloader middleware."""

from __future__ import annotations

import itertools
from typing import Any

from scrapy import Request, Spider
from scrapy.http import Response
from scrapy.settings import BaseSettings

from .components import is_built_in, is_standard, methods_of, resolved

_RETRY_SETTINGS = ("RETRY_HTTP_CODES", "RETRY_EXCEPTIONS")
_REDIRECT_SETTINGS = ("REDIRECT_HTTP_CODES", "REQUEST_FINGERPRINTER_CLASS")


class DownloadPlan:
    """mocra follows redirects and retries by itself, unless the project could tell the difference."""

    def __init__(self, classes: list[Any], settings: BaseSettings) -> None:
        #: Whether `process_request` must run before each attempt.
        self.prepares = any(hasattr(one, "process_request") for one in classes if not is_built_in(one))
        #: Whether mocra must leave all retries to Scrapy's middleware.
        self.sees_retries = _is_watched(classes, "RetryMiddleware", "process_response", "process_exception")
        self.retries = self.sees_retries or any(map(settings.getpriority, _RETRY_SETTINGS))
        self.redirects = _is_watched(classes, "RedirectMiddleware", "process_response") or any(
            map(settings.getpriority, _REDIRECT_SETTINGS)
        )

    def for_pages(self, middleware: list[Any]) -> list[Any]:
        unused = ["RetryMiddleware"] * (not self.retries) + ["RedirectMiddleware"] * (not self.redirects)
        return [one for one in middleware if not any(is_standard(one, name) for name in unused)]


def _is_watched(classes: list[Any], name: str, *methods: str) -> bool:
    """Whether the project has such a method between one of Scrapy's classes and the download."""
    later = itertools.dropwhile(lambda one: not is_standard(one, name), classes)
    return any(hasattr(one, method) for one in later if not is_built_in(one) for method in methods)


class DownloaderMiddleware:
    def __init__(self, middleware: list[Any], spider: Spider) -> None:
        self._requests = methods_of(middleware, "process_request", 1, spider)
        self._responses = methods_of(middleware[::-1], "process_response", 2, spider)
        self._exceptions = methods_of(middleware[::-1], "process_exception", 2, spider)
        #: Whether a middleware may react to error statuses and to failed downloads.
        self.sees_failures = bool(self._responses or self._exceptions)

    async def process_request(self, request: Request) -> Request | Response | None:
        """Edits the request, or returns what takes its place."""
        for method in self._requests:
            if (result := method(request)) is None or (result := await resolved(result)) is None:
                continue
            if not isinstance(result, Request | Response):
                raise TypeError(f"process_request must return None, a response or a request, not {result!r}")
            return result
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
