"""Writes the feeds that need Scrapy's own exporters, from the journal."""

from __future__ import annotations

import os
from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from scrapy.exceptions import NotConfigured
from scrapy.extensions.feedexport import FeedExporter, FileFeedStorage
from scrapy.utils.misc import load_object

from .._tracebacks import explain
from ..errors import SpiderError
from .components import resolved
from .journal import FEEDS, Journal


class Exports(FeedExporter):
    """Each closing writes all items of the crawl, in place of what an earlier one wrote."""

    _journal: Journal | None = None

    def __init__(self, crawler: Any, uris: list[Any], start_time: datetime) -> None:
        self._start_time = start_time
        try:
            super().__init__(crawler)
        except NotConfigured:
            raise SpiderError("Scrapy rejects FEEDS: fix the setting, or name an output with -o") from None
        names = {*map(str, uris), *(one.absolute().as_uri() for one in uris if isinstance(one, Path))}
        names |= {str(one.absolute()) for one in uris if isinstance(one, Path)}
        self.feeds = {uri: options for uri, options in self.feeds.items() if uri in names}
        self._starts: dict[str, int] = {}

    def check_paths(self) -> None:
        """Raises if a local feed cannot be written. It creates no file."""
        crawler: Any = self.crawler
        for uri, options in self.feeds.items():
            if "%(" in uri:
                try:
                    uri %= self._get_uri_params(crawler.spider, options["uri_params"])
                except Exception:
                    continue  # The spider may set a placeholder's value while it runs.
            storage = super()._get_storage(uri, options)
            if type(storage) is FileFeedStorage and (obstacle := _obstacle(Path(storage.path).absolute())):
                raise SpiderError(f"FEEDS: cannot write {storage.path}, because {obstacle}")

    async def write(self, journal: Journal, is_resumable: bool) -> None:
        try:
            # Opening a feed discards the earlier export, so every item must be readable first.
            for _ in journal.items(FEEDS):
                pass
            await self._export(journal)
        except Exception as error:
            if not is_resumable:
                raise
            summary, newline, traceback = explain(error).partition("\n")
            remedy = "fix that, and export the feeds with --resume"
            raise SpiderError(f"{summary}; {remedy}{newline}{traceback}") from None

    async def _export(self, journal: Journal) -> None:
        crawler: Any = self.crawler
        # Older versions of Scrapy return None, and newer ones a coroutine.
        export_item: Callable[..., object] = self.item_scraped
        self._journal = journal
        self.open_spider(crawler.spider)
        errors = []
        for item in journal.items(FEEDS):
            try:
                await resolved(export_item(item, crawler.spider))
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

    def _get_uri_params(self, spider: Any, uri_params_function: Any, slot: Any = None) -> dict[str, Any]:
        """Names the files after the crawl's start, so that a later export replaces them."""
        values = super()._get_uri_params(spider, None, slot)
        batch_time = self._start_time + timedelta(microseconds=values["batch_id"])
        values["time"] = self._start_time.isoformat(timespec="seconds").replace(":", "-")
        values["batch_time"] = batch_time.isoformat().replace(":", "-")
        changed = load_object(uri_params_function)(values, spider) if uri_params_function else None
        return values if changed is None else changed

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


def _obstacle(path: Path) -> str | None:
    existing = next(one for one in (path, *path.parents) if os.path.exists(one))
    if existing == path and path.is_dir():
        return "it is a directory"
    if existing != path and not existing.is_dir():
        return f"{existing} is not a directory"
    access = os.W_OK if existing == path else os.W_OK | os.X_OK
    return None if os.access(existing, access) else f"{existing} is not writable"


def _size(path: str) -> int:
    return os.path.getsize(path) if os.path.isfile(path) else 0
