"""Tests callbacks without mocra or a network.

Items and requests pass through the same encoding as in a crawl, so what could not be stored fails here too.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from typing import Any

from ._data import encode_item, is_item
from ._requests import RequestCodec
from ._results import not_an_output, results
from ._runner import settings_of
from .errors import CrawlWarning, Failure
from .headers import Headers, HeadersLike
from .request import Callback, Request
from .response import Response
from .spider import Spider


@dataclass
class Output:
    """What a callback has yielded. Items are as an output file would have them."""

    items: list[dict[str, Any]] = field(default_factory=list)
    requests: list[Request] = field(default_factory=list)
    warnings: list[CrawlWarning] = field(default_factory=list)


def page(
    request: Request | str,
    body: str | bytes | dict[str, Any] | list[Any] = "",
    *,
    status: int = 200,
    headers: HeadersLike | None = None,
) -> Response:
    """The response to a request or for a URL. A str is served as HTML, and a dict or a list as JSON."""
    fields = Headers(headers)
    if isinstance(body, str):
        fields.setdefault("Content-Type", b"text/html; charset=utf-8")
        body = body.encode()
    elif not isinstance(body, bytes):
        fields.setdefault("Content-Type", b"application/json")
        body = json.dumps(body).encode()
    request = Request(request) if isinstance(request, str) else request
    request.meta.setdefault("depth", 0)
    return Response(request.url, status, fields, body, request)


def call(method: Callback, argument: Response | Failure | None = None) -> Output:
    """Calls a spider's callback with a response, its errback with a failure, or its `start` with nothing."""
    spider = getattr(method, "__self__", None)
    if not isinstance(spider, Spider):
        raise TypeError("call takes a method of a spider's instance, such as Shop().parse")
    output = Output()
    codec = RequestCodec(spider, settings_of(spider), output.warnings.append)
    keywords = argument.cb_kwargs if isinstance(argument, Response) else {}
    for value in results(method() if argument is None else method(argument, **keywords)):
        if isinstance(value, Request):
            stored = codec.decode(codec.encode(value) | {"url": value.url})
            del stored.meta["depth"]
            output.requests.append(value.replace(cb_kwargs=stored.cb_kwargs, meta=stored.meta))
        elif isinstance(value, CrawlWarning):
            output.warnings.append(value)
        elif is_item(value):
            output.items.append(json.loads(encode_item(value)))
        elif value is not None:
            raise not_an_output(value)
    codec.finish_call(bool(output.items))
    return output
