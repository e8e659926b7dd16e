"""Gives every worker of a crawl the same start time, because projects name their files after it."""

from __future__ import annotations

import contextlib
import os
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from scrapy import signals
from scrapy.extensions.corestats import CoreStats

from .._frames import Message


class StartTime:
    def __init__(self, hello: Message) -> None:
        self._file = Path(hello["directory"], "started") if "directory" in hello else None
        self._has_passes = hello["changes"]
        self.value = datetime.fromtimestamp(hello.get("opened_ms", time.time() * 1000) / 1000, UTC)
        if self._file is None:
            return
        if hello["resumed"] or hello["restarted"]:
            # Earlier versions kept no start time.
            with contextlib.suppress(FileNotFoundError, ValueError):
                self.value = datetime.fromisoformat(self._file.read_text("utf-8"))
                return
        self._file.parent.mkdir(0o700, parents=True, exist_ok=True)
        with open(self._file.with_suffix(f".{os.getpid()}"), "w", encoding="utf-8") as file:
            print(self.value.isoformat(), end="", file=file, flush=True)
            os.fdatasync(file)
        os.replace(file.name, self._file)

    def among(self, extensions: list[Any]) -> list[Any]:
        """Adds itself just after the extension that sets the statistic, so that no other sees that value."""
        for index, kind in enumerate(extensions, 1):
            if isinstance(kind, type) and issubclass(kind, CoreStats):
                return [*extensions[:index], self, *extensions[index:]]
        return extensions

    def from_crawler(self, crawler: Any) -> StartTime:
        crawler.signals.connect(self._restore, signals.spider_opened)
        return self

    def finish(self) -> None:
        """The next pass of a recrawl has a start time of its own."""
        if self._file and self._has_passes:
            self._file.unlink(missing_ok=True)

    def _restore(self, spider: Any) -> None:
        spider.crawler.stats.set_value("start_time", self.value)
