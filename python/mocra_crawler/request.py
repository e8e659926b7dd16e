"""What a spider asks mocra to fetch."""

from __future__ import annotations

import copy
import json
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, Self
from urllib.parse import quote, urljoin

from .headers import Headers, HeadersLike

Callback = Callable[..., Any]
# Values by name, or dicts with a "name", a "value" and perhaps a "domain" and a "path".
Cookies = Mapping[str, object] | Sequence[Mapping[str, Any]]

_NOT_ASCII = re.compile(r"[^\x00-\x7f]+")


def cookie_pairs(cookies: Cookies) -> list[tuple[str, object]]:
    if isinstance(cookies, Mapping):
        return list(cookies.items())
    try:
        return [(cookie["name"], cookie["value"]) for cookie in cookies]
    except (KeyError, TypeError):
        raise TypeError(
            "a request's cookies must be a dict, or a list of dicts with name and value"
        ) from None


def cookie_scopes(cookies: Cookies) -> list[object]:
    """The domain and the path of each cookie in turn. Empty if no cookie has either."""
    if isinstance(cookies, Mapping):
        return []
    scopes = [cookie.get(key) or "" for cookie in cookies for key in ("domain", "path")]
    return scopes if any(scopes) else []


def with_encoded_query(link: str, encoding: str) -> str:
    """Percent-encodes the query's other characters than ASCII in a page's encoding, as a browser does."""
    if link.isascii() or encoding.lower().startswith("utf"):
        return link
    path, mark, query = link.partition("?")
    return (
        path + mark + _NOT_ASCII.sub(lambda text: quote(text[0].encode(encoding, "xmlcharrefreplace")), query)
    )


class Request:
    """A page to fetch.

    `callback` and `errback` must be methods of the spider. `cb_kwargs` and `meta` are stored with the
    request, so they may hold only data. `cookies` go into the session's jar. `render` overrides `--render`.
    `url` may be relative if `base` is given. Its query and a `body` of text are sent in `encoding`.
    """

    def __init__(
        self,
        url: str,
        callback: Callback | None = None,
        method: str = "GET",
        headers: HeadersLike | None = None,
        body: bytes | str | None = None,
        cookies: Cookies | None = None,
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
        # mocra resolves the link, as a browser would. `url` does so only when it is read.
        self.link, self.base = with_encoded_query(url, encoding), base
        self.callback, self.errback = callback, errback
        self.method = method.upper()
        self.headers = Headers(headers)
        self.body = body.encode(encoding) if isinstance(body, str) else body or b""
        self.cookies: Any = dict(cookie_pairs(cookies)) if cookies else {}
        if cookies and cookie_scopes(cookies):
            self.cookies = list(cookies)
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
        self.headers.setdefault("Accept", b"application/json, text/javascript, */*; q=0.01")
        self.headers.setdefault("Content-Type", b"application/json")

    def replace(self, *, data: Any = None, **changes: Any) -> Self:
        if data is not None:
            changes = {"body": json.dumps(data, sort_keys=True), **changes}
        return super().replace(**changes)
