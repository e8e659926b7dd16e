"""Spiders in Python for the mocra crawl engine. Names mean what they mean in Scrapy."""

from .errors import (
    CannotResolveHostError,
    CloseSpider,
    CrawlError,
    CrawlWarning,
    DownloadConnectionRefusedError,
    DownloadFailedError,
    DownloadTimeoutError,
    Failure,
    HttpError,
)
from .forms import FormRequest
from .headers import Headers
from .request import JsonRequest, Request
from .response import Response
from .scripting import crawl, scrape
from .sitemap import SitemapSpider
from .spider import Spider

__all__ = [
    "CannotResolveHostError",
    "CloseSpider",
    "CrawlError",
    "CrawlWarning",
    "DownloadConnectionRefusedError",
    "DownloadFailedError",
    "DownloadTimeoutError",
    "Failure",
    "FormRequest",
    "Headers",
    "HttpError",
    "JsonRequest",
    "Request",
    "Response",
    "SitemapSpider",
    "Spider",
    "crawl",
    "scrape",
]
