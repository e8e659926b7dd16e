"""A spider that finds its pages in sitemaps."""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Any
from urllib.parse import urlsplit

from .errors import CrawlWarning
from .request import Callback, Request
from .response import Response
from .spider import Spider, listed, seed

Pattern = str | re.Pattern[str]
Entry = dict[str, Any]

# The limit of the sitemap protocol.
_BYTES_MAX = 50 << 20


class SitemapSpider(Spider):
    """Reads `sitemap_urls`, which may also be robots.txt files, and requests the pages that they list."""

    sitemap_urls: Sequence[str] = ()
    #: A page goes to the callback of the first pattern that its URL matches, and is skipped without one.
    sitemap_rules: Sequence[tuple[Pattern, str | Callback]] = (("", "parse"),)
    #: The sitemaps of an index that are read.
    sitemap_follow: Sequence[Pattern] = ("",)
    sitemap_alternate_links: bool = False

    def start_requests(self) -> Iterable[Request]:
        return (seed(url, callback=self.parse_sitemap_file) for url in listed(self.sitemap_urls))

    def sitemap_filter(self, entries: Iterable[Entry]) -> Iterable[Entry]:
        """Override it to choose among a sitemap's entries, such as {"loc": …, "lastmod": …}."""
        return entries

    def parse_sitemap_file(self, response: Response) -> Iterator[Request | CrawlWarning]:
        """The callback of sitemaps and robots.txt files."""
        return self._parse_sitemap(response)

    def _parse_sitemap(self, response: Response) -> Iterator[Request | CrawlWarning]:
        """Spiders from Scrapy override this name."""
        first_url = response.meta.get("redirect_urls", [response.url])[0]
        if "/robots.txt" in (urlsplit(first_url).path, urlsplit(response.url).path):
            links = re.findall(r"(?im)^\s*sitemap\s*:\s*(\S+)", response.text)
            yield from response.follow_all(links, self.parse_sitemap_file)
            if not links:
                yield CrawlWarning(
                    "sitemap_missing", "robots.txt names no sitemap", "list it in sitemap_urls"
                )
            return
        kind, entries, problem = _read(response.body)
        if problem:
            yield CrawlWarning("sitemap_unreadable", problem, "pages that it lists may be missing")
        for entry in self.sitemap_filter(entries):
            for link in [entry["loc"], *(entry.get("alternate", ()) if self.sitemap_alternate_links else ())]:
                if callback := self._callback(link, is_sitemap=kind == "sitemapindex"):
                    yield Request(link, callback, base=response.url)

    def _callback(self, link: str, is_sitemap: bool) -> Callback | None:
        if is_sitemap:
            is_followed = any(re.search(pattern, link) for pattern in self.sitemap_follow)
            return self.parse_sitemap_file if is_followed else None
        for pattern, callback in self.sitemap_rules:
            if re.search(pattern, link):
                method: Callback = getattr(self, callback if isinstance(callback, str) else callback.__name__)
                return method
        return None


def _read(body: bytes) -> tuple[str, list[Entry], str]:
    """The name of the root element, the entries that could be read, and why there may be more."""
    problem = ""
    if body.startswith(b"\x1f\x8b"):
        stream = zlib.decompressobj(wbits=31)
        try:
            body = stream.decompress(body, _BYTES_MAX)
        except zlib.error as error:
            return "", [], f"a sitemap cannot be decompressed: {error}"
        if not stream.eof:
            problem = "a sitemap is truncated, or larger than 50 MiB"
    body = body.removeprefix(b"\xef\xbb\xbf").lstrip()
    if body.startswith((b"http://", b"https://")):
        lines = map(str.strip, body.decode(errors="replace").splitlines())
        return "urlset", [{"loc": line} for line in lines if line], problem
    kind, entries, is_well_formed = _read_xml(body)
    if kind not in ("urlset", "sitemapindex"):
        return "", [], "a response is not a sitemap"
    return kind, entries, problem or ("" if is_well_formed else "a sitemap is not well-formed XML")


def _read_xml(body: bytes) -> tuple[str, list[Entry], bool]:
    from lxml import etree  # type: ignore[import-untyped]

    def name(element: Any) -> str:
        return str(element.tag).rpartition("}")[2]

    # A bare ampersand is the most common error, and the parser's recovery would drop a part of the URL.
    if b"<![CDATA[" not in body:
        body = re.sub(rb"&(?!#?\w+;)", b"&amp;", body)
    parser = etree.XMLParser(recover=True, resolve_entities=False, no_network=True, remove_comments=True)
    try:
        root = etree.fromstring(body, parser)
    except etree.XMLSyntaxError:
        root = None
    if root is None:
        return "", [], False
    entries = []
    for element in root:
        entry: Entry = {}
        for child in element:
            if name(child) != "link":
                entry[name(child)] = (child.text or "").strip()
            elif child.get("href"):
                entry.setdefault("alternate", []).append(child.get("href"))
        if entry.get("loc"):
            entries.append(entry)
    return name(root), entries, not parser.error_log.filter_from_fatals()
