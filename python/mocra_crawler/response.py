"""What a callback receives."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import TYPE_CHECKING, Any
from urllib.parse import urljoin

from .headers import Headers, HeadersLike
from .request import Callback, Request, with_encoded_query

if TYPE_CHECKING:
    from parsel import Selector, SelectorList

_HTML_SPACE = " \t\n\f\r"
_OTHER_SCHEME = re.compile(r"(?!https?:)[a-z][a-z0-9+.-]*:", re.IGNORECASE)


class Response:
    """A fetched page. Its text and its tree are built when first used, so JSON needs neither.

    `encoding` applies if neither the headers nor the body declare one.
    """

    def __init__(
        self,
        url: str,
        status: int = 200,
        headers: HeadersLike | None = None,
        body: bytes = b"",
        request: Request | None = None,
        *,
        encoding: str | None = None,
    ) -> None:
        self.url, self.status, self.body = url, status, body
        self.request = request or Request(url)
        self._fields, self._detected = headers, encoding
        # The encoding that mocra has found, and its text in UTF-8.
        self._reading: tuple[str, bytes] | None = None

    def __repr__(self) -> str:
        return f"<{self.status} {self.url}>"

    @cached_property
    def headers(self) -> Headers:
        return Headers(self._fields)

    @property
    def meta(self) -> dict[str, Any]:
        return self.request.meta

    @property
    def cb_kwargs(self) -> dict[str, Any]:
        return self.request.cb_kwargs

    @property
    def encoding(self) -> str:
        return self._decoded[0]

    @property
    def text(self) -> str:
        return self._decoded[1]

    @cached_property
    def _content_type(self) -> str:
        return self.headers.get("Content-Type", b"").decode("latin-1").lower()

    @cached_property
    def _decoded(self) -> tuple[str, str]:
        from w3lib import encoding

        if self._reading is not None:
            return encoding.resolve_encoding(self._reading[0]) or "utf-8", self._reading[1].decode()
        marked, mark = encoding.read_bom(self.body)
        name = (
            marked
            or encoding.http_content_type_encoding(self._content_type)
            or encoding.html_body_declared_encoding(self.body)
            or (self._detected and encoding.resolve_encoding(self._detected))
            or _guess_encoding(self.body)
        )
        return name, self.body.removeprefix(mark or b"").decode(name, "replace")

    def json(self) -> Any:
        try:
            return json.loads(self.body)
        except UnicodeDecodeError:
            return json.loads(self.text)

    @cached_property
    def selector(self) -> Selector:
        from parsel import Selector

        kind = self._content_type.partition(";")[0].strip()
        is_xml = "html" not in kind and (kind.endswith("xml") or self.body.startswith(b"<?xml"))
        return Selector(text=self.text, type="xml" if is_xml else "html", base_url=self.url)

    def css(self, query: str) -> SelectorList[Selector]:
        return self.selector.css(query)

    def xpath(self, query: str, **variables: Any) -> SelectorList[Selector]:
        return self.selector.xpath(query, **variables)

    def jmespath(self, query: str) -> SelectorList[Selector]:
        from parsel import Selector

        return Selector(root=self.json(), type="json").jmespath(query)

    @cached_property
    def _base(self) -> str:
        """The URL that links are relative to."""
        if b"<base" not in self.body[:8192].lower() or "json" in self._content_type:
            return self.url
        link = self.xpath("//base/@href").get("") if self.selector.type == "html" else ""
        try:
            return urljoin(self.url, link.strip(_HTML_SPACE))
        except ValueError:
            return self.url

    def urljoin(self, link: str) -> str:
        return urljoin(self._base, link)

    def follow(self, url: str | Selector, callback: Callback | None = None, **options: Any) -> Request:
        """A request for a link, which may be relative, or a selector of a link or of its `href`.

        `options` are further arguments of `Request`.
        """
        link = _link(url)
        if link is None:
            raise ValueError(f"there is no link to follow in {url!r}")
        if "?" in link and not link.isascii() and "encoding" not in options:
            link = with_encoded_query(link, self.encoding)
        return Request(link, callback, base=self._base, **options)

    def follow_all(
        self,
        urls: Iterable[str | Selector] | None = None,
        callback: Callback | None = None,
        *,
        css: str | None = None,
        xpath: str | None = None,
        **options: Any,
    ) -> Iterator[Request]:
        """`follow` for each link. It skips elements without an `href`, and schemes such as `mailto:`."""
        if (urls is not None) + (css is not None) + (xpath is not None) != 1 or isinstance(urls, str):
            raise ValueError("follow_all takes one of: a list of links, css= or xpath=")
        if urls is None:
            urls = self.css(css) if css is not None else self.xpath(xpath or "")
        links = (link for link in map(_link, urls) if link is not None and not _OTHER_SCHEME.match(link))
        return (self.follow(link, callback, **options) for link in links)


def _link(source: str | Selector | None) -> str | None:
    if isinstance(source, list):
        raise TypeError("follow takes one link: use follow_all for a list of them")
    value = source if source is None or isinstance(source, str) else source.root
    link = value if value is None or isinstance(value, str) else value.get("href")
    return None if link is None else str(link).strip(_HTML_SPACE)


def _guess_encoding(body: bytes) -> str:
    try:
        body.decode()
    except UnicodeDecodeError as error:
        # A body that was truncated may end within a character.
        return "utf-8" if error.reason == "unexpected end of data" else "cp1252"
    return "utf-8"
