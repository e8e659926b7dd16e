"""Collects what a spider yields during one of mocra's calls."""

from __future__ import annotations

import dataclasses
import sys
import time

from ._frames import FRAME_BYTES_MAX, Channel, Message
from ._tracebacks import explain
from .errors import CrawlWarning

_CHUNK_COUNT = 1000
_CHUNK_BYTES = 1 << 20
# A call's warnings must fit into its last frame. Beyond this number, only new ones are added.
_WARNINGS_COUNT = 10_000
_PROGRESS_SECONDS = 1


class Output:
    """Sends a call's output in chunks, so that no frame is too large.

    What is added between two calls belongs to the second.
    """

    def __init__(self, channel: Channel, reports_progress: bool = False) -> None:
        self._progress_due = 0.0 if reports_progress else float("inf")
        self.channel = channel
        self._items: list[str] = []
        self._requests: list[Message] = []
        self._warnings: list[CrawlWarning] = []
        self._warned: set[tuple[str, str | None]] = set()
        self._bytes = 0
        self._shown: set[tuple[type, str]] = set()
        self.call: int | None = None
        self.has_items = False
        self.request_count = 0
        #: The call's first exception.
        self.failure: str | None = None
        #: Why the spider has asked to stop the crawl.
        self.stop_reason: str | None = None

    def add_item(self, text: str) -> None:
        self._reserve(len(text) if text.isascii() else len(text.encode()))
        self._items.append(text)
        self.has_items = True
        self.progress()

    def add_request(self, fields: Message) -> None:
        self._reserve(len(fields["url"]) + len(fields.get("context", "")) + len(fields.get("body", b"")))
        self._requests.append(fields)
        self.request_count += 1
        self.progress()

    def progress(self) -> None:
        """Restarts mocra's deadline for the current call."""
        if (now := time.monotonic()) >= self._progress_due:
            self._progress_due = now + _PROGRESS_SECONDS
            self.channel.send({"type": "progress"})

    def warn(self, warning: CrawlWarning) -> None:
        kind = (warning.code, warning.subject)
        if len(self._warnings) < _WARNINGS_COUNT or kind not in self._warned:
            self._warnings.append(warning)
            self._warned.add(kind)

    def stop(self, reason: str) -> None:
        self.stop_reason = self.stop_reason or reason

    def fail(self, error: BaseException) -> None:
        """Makes the page a dead letter, but keeps its output. Prints each kind of error once per place."""
        text = explain(error)
        key = (type(error), text.partition("\n")[0].rpartition(" (")[2])
        if key not in self._shown:
            self._shown.add(key)
            print(text.partition("\n")[2] or text, file=sys.stderr)
        self.failure = self.failure or text

    def finish(self, fields: Message) -> None:
        """Answers the call."""
        if fields.get("send"):
            # Nothing is committed before the fetch, so other output waits for the next call.
            return self.channel.send(fields | {"type": "done", "id": self.call})
        reply = self._take() | fields | {"type": "done"}
        if self._warnings:
            reply["warnings"] = [dataclasses.asdict(warning) for warning in self._warnings]
        if self.stop_reason is not None:
            reply["stop"] = True
        if self.failure is not None:
            reply |= {"type": "error", "message": self.failure}
        self._warnings, self.failure, self.has_items, self.request_count = [], None, False, 0
        self._warned.clear()
        self.channel.send(reply)

    def _reserve(self, size: int) -> None:
        if size > FRAME_BYTES_MAX - _CHUNK_BYTES:
            raise ValueError(
                f"an item or a request is larger than {FRAME_BYTES_MAX - _CHUNK_BYTES >> 20} MiB"
            )
        size += _CHUNK_BYTES // _CHUNK_COUNT
        if self._bytes + size > _CHUNK_BYTES and self._bytes and self.call is not None:
            self.channel.send(self._take() | {"type": "output"})
        self._bytes += size

    def _take(self) -> Message:
        part = {"id": self.call, "items": self._items, "requests": self._requests}
        self._items, self._requests, self._bytes = [], [], 0
        return part
