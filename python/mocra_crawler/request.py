"""What a spider asks mocra to fetch."""

from __future__ import annotations

import copy
import json
from collections.abc import Callable, Mapping
from typing import Any, Literal, Self
from urllib.parse import urljoin

from .headers import Headers, HeadersLike

Callback = Callable[..., Any]


class Request:
    """A page to fetch.

    `callback` and `errback` must be methods of the spider. `cb_kwargs` and `meta` are stored with the
    request, so they may hold only data. `cookies` go into the session's jar. `render` overrides `--render`.
    `url` may be relative if `base` is given.
    """

    def __init__(
        self,
        url: str,
        callback: Callback | None = None,
        method: str = "GET",
        headers: HeadersLike | None = None,
        body: bytes | str | None = None,
        cookies: Mapping[str, object] | None = None,
        meta: Mapping[str, Any] | None = None,
        encoding: str = "utf-8",
        priority: int = 0,
        dont_filter: bool = False,
        errback: Callback | None = None,
        cb_kwargs: Mapping[str, Any] | None = None,
        *,
        render: Literal["never", "auto", "always"] | None = None,
        base: str | None = None,
    ) -> None:
        if not isinstance(url, str):
            raise TypeError(f"a request's URL must be a str, not {type(url).__name__}")
        if base is None and "://" not in url:
            raise ValueError(f"{url[:200]!r} is not an absolute URL: use response.follow for links")
        if not isinstance(priority, int) or abs(priority) >= 1 << 31:
            raise ValueError(f"a request's priority must be a 32-bit integer, not {priority!r}")
        if not (body is None or isinstance(body, bytes | str)):
            raise TypeError(f"a request's body must be bytes or a str, not {type(body).__name__}")
        if cookies and not isinstance(cookies, Mapping):
            raise TypeError("a request's cookies must be a dict of names and values")
        # mocra resolves the link, as a browser would. `url` does so only when it is read.
        self.link, self.base = url, base
        self.callback, self.errback = callback, errback
        self.method = method.upper()
        self.headers = Headers(headers)
        self.body = body.encode(encoding) if isinstance(body, str) else body or b""
        self.cookies = dict(cookies) if cookies else {}
        self.meta = dict(meta) if meta else {}
        self.cb_kwargs = dict(cb_kwargs) if cb_kwargs else {}
        self.encoding, self.priority, self.dont_filter, self.render = encoding, priority, dont_filter, render

    @property
    def url(self) -> str:
        return self.link if self.base is None else urljoin(self.base, self.link)

    def replace(self, **changes: Any) -> Self:
        """A copy in which these arguments of `Request` differ."""
        arguments = {name: value for name, value in vars(self).items() if name in _ARGUMENTS}
        other = copy.copy(self)
        Request.__init__(other, **{"url": self.url, **arguments, **changes})
        return other

    def copy(self) -> Self:
        return self.replace()

    def __repr__(self) -> str:
        return f"<{self.method} {self.url}>"


_ARGUMENTS = frozenset(vars(Request("http://localhost/"))) - {"link", "base"}


class JsonRequest(Request):
    """A request for JSON. With `data`, it posts that as JSON."""

    def __init__(
        self, url: str, callback: Callback | None = None, *, data: Any = None, **options: Any
    ) -> None:
        if data is not None:
            if options.get("body") is not None:
                raise ValueError("a JsonRequest takes either data or a body")
            options = {"method": "POST", **options, "body": json.dumps(data, sort_keys=True)}
        super().__init__(url, callback, **options)
        self.headers.setdefault("Accept", b"application/json")
        if self.body:
            self.headers.setdefault("Content-Type", b"application/json")
