"""Passes responses to the spider, and its output back, through the spider middleware."""

from __future__ import annotations

import inspect
import itertools
from collections.abc import AsyncIterator, Iterable
from typing import Any

from scrapy import Request, Spider
from scrapy.http import Response
from scrapy.utils.misc import arg_to_iter
from twisted.python.failure import Failure

from .components import is_built_in, method_of, methods_of, resolved

Results = AsyncIterator[Any]


async def iterate(returned: Any) -> Results:
    """The values that a callback returns, whether it is plain, a generator or async."""
    returned = await resolved(returned)
    if hasattr(returned, "__aiter__"):
        async for value in returned:
            yield value
    elif isinstance(returned, Failure):
        returned.raiseException()
    else:
        for value in arg_to_iter(returned):
            yield value


def failure_of(error: Exception, request: Request) -> Failure:
    failure: Any = Failure(error)  # type: ignore[no-untyped-call]
    failure.request = request
    return failure  # type: ignore[no-any-return]


class _Layer:
    """One middleware's handling of the output and the exceptions of everything closer to the spider."""

    def __init__(self, middleware: object, spider: Spider) -> None:
        name = "process_spider_output"
        name += "_async" if hasattr(middleware, f"{name}_async") else ""
        self._is_async = inspect.isasyncgenfunction(getattr(middleware, name, None))
        self._output = method_of(middleware, name, 2, spider)
        self._exception = method_of(middleware, "process_spider_exception", 2, spider)
        self.is_used = bool(self._output or self._exception)

    async def apply(self, response: Response, source: Results) -> Results:
        errors: list[Exception] = []

        # The values before an exception are still processed.
        async def values() -> Results:
            try:
                async for value in source:
                    yield value
            except Exception as error:
                errors.append(error)

        if self._output is None:
            results = values()
        elif self._is_async:
            results = self._output(response, values())
        else:
            results = iterate(self._output(response, iter([value async for value in values()])))
        async for value in results:
            yield value
        if errors:
            if self._exception is None or (recovered := self._exception(response, errors[0])) is None:
                raise errors[0]
            async for value in iterate(recovered):
                yield value


class _RequestFilters:
    """Adjacent middleware of Scrapy's own that only edits or drops requests. One loop saves CPU time."""

    def __init__(self, middleware: Iterable[Any]) -> None:
        self._methods = [one.get_processed_request for one in middleware]

    async def apply(self, response: Response, source: Results) -> Results:
        async for value in source:
            for method in self._methods if isinstance(value, Request) else ():
                if (value := method(value, response)) is None:
                    break
            else:
                yield value


def _only_filters(middleware: object) -> bool:
    return is_built_in(middleware) and hasattr(middleware, "get_processed_request")


class SpiderMiddleware:
    def __init__(self, middleware: list[Any], spider: Spider) -> None:
        self._spider, self._middleware = spider, middleware
        self._inputs = methods_of(middleware, "process_spider_input", 1, spider)
        self._layers: list[_Layer | _RequestFilters] = []
        for only_filters, group in itertools.groupby(middleware[::-1], _only_filters):
            if only_filters:
                self._layers.append(_RequestFilters(group))
            else:
                self._layers += [layer for one in group if (layer := _Layer(one, spider)).is_used]

    async def start(self) -> Results:
        results = iterate(self._spider.start())
        for middleware in self._middleware[::-1]:
            if hasattr(middleware, "process_start"):
                results = middleware.process_start(results)
            elif hasattr(middleware, "process_start_requests") and hasattr(Spider, "start_requests"):
                requests = iter([request async for request in results])
                results = iterate(middleware.process_start_requests(requests, self._spider))
        async for value in results:
            yield value

    def scrape(self, response: Response, request: Request) -> tuple[Results, Exception | None]:
        """The output for a response, and the exception with which a middleware has rejected it."""
        rejection = None
        try:
            for method in self._inputs:
                method(response)
        except Exception as error:
            rejection = error
        results = self._call(response, request, rejection)
        for layer in self._layers:
            results = layer.apply(response, results)
        return results, rejection

    async def _call(self, response: Response, request: Request, rejection: Exception | None) -> Results:
        if rejection is None:
            # `_parse` is not public, but it is the only way to the rules of a CrawlSpider or a feed spider.
            returned = (request.callback or self._spider._parse)(response, **request.cb_kwargs)
        elif request.errback is None:
            raise rejection
        else:
            returned = request.errback(failure_of(rejection, request))
        async for value in iterate(returned):
            yield value
