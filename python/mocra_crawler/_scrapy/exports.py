"""Writes the feeds that need Scrapy's own exporters, from the journal."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from scrapy.exceptions import NotConfigured
from scrapy.extensions.feedexport import FeedExporter, FileFeedStorage

from ..errors import SpiderError
from .components import resolved
from .journal import FEEDS, Journal


class Exports(FeedExporter):
    """Each closing writes all items of the crawl, in place of what an earlier one wrote."""

    _journal: Journal | None = None

    def __init__(self, crawler: Any, uris: list[Any]) -> None:
        try:
            super().__init__(crawler)
        except NotConfigured:
            raise SpiderError("Scrapy rejects FEEDS: fix the setting, or name an output with -o") from None
        names = {*map(str, uris), *(one.absolute().as_uri() for one in uris if isinstance(one, Path))}
        names |= {str(one.absolute()) for one in uris if isinstance(one, Path)}
        self.feeds = {uri: options for uri, options in self.feeds.items() if uri in names}
        self._starts: dict[str, int] = {}

    async def write(self, journal: Journal) -> None:
        crawler: Any = self.crawler
        self._journal = journal
        self.open_spider(crawler.spider)
        errors = []
        for item in journal.items(FEEDS):
            try:
                await resolved(self.item_scraped(item, crawler.spider))
            except Exception as error:
                errors = [error]
        await resolved(self.close_spider(crawler.spider))
        for path, start in self._starts.items():
            journal.write({"file": path, "start": start, "end": _size(path)})
        if errors:
            raise errors[0]
        failures = ("feedexport/failed_count", "feedexport/conflicts")
        if any(str(name).startswith(failures) for name in crawler.stats.get_stats()):
            raise SpiderError("a feed could not be stored: see the log")

    def _get_storage(self, uri: str, feed_options: dict[str, Any]) -> Any:
        storage = super()._get_storage(uri, feed_options)
        if self._journal is None or not isinstance(storage, FileFeedStorage):
            return storage
        path = os.path.abspath(storage.path)
        size = _size(path)
        earlier = self._journal.files.get(path)
        # A file that has changed since is somebody else's.
        if earlier and earlier["start"] < size == earlier.get("end", size):
            os.truncate(path, earlier["start"])
            if storage.write_mode == "xb":
                os.remove(path)
        self._starts[path] = 0 if storage.write_mode == "wb" else _size(path)
        self._journal.write({"file": path, "start": self._starts[path]})
        return storage


def _size(path: str) -> int:
    return os.path.getsize(path) if os.path.isfile(path) else 0
