"""Shows a project the headers that mocra adds to its requests."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from scrapy import Request, Spider
from scrapy.http import Headers

from .components import is_standard


class Implied(bytes):
    """A header value that is not stored with a request, so that mocra still decides which hosts get it."""


class ImpliedHeaders:
    def __init__(self, headers: Mapping[Any, Any]) -> None:
        self._fields = [(name, Implied(values[-1])) for name, values in Headers(headers).items() if values]

    def process_request(self, request: Request, spider: Spider | None = None) -> None:
        for name, value in self._fields:
            dict.setdefault(request.headers, name, [value])


def with_implied_headers(middleware: list[Any], defaults: Mapping[Any, Any], agent: str | None) -> list[Any]:
    """Replaces Scrapy's two classes that add default headers."""
    replaced = list(middleware)
    for name, headers in (
        ("DefaultHeadersMiddleware", defaults),
        ("UserAgentMiddleware", {"User-Agent": agent}),
    ):
        replaced = [ImpliedHeaders(headers) if is_standard(one, name) else one for one in replaced]
    return replaced
