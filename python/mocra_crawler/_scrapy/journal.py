"""Keeps the items that some pipelines and feeds have received, so that a later worker can replay them."""

from __future__ import annotations

import json
import os
from collections import Counter
from collections.abc import Iterator
from typing import IO, Any

from itemadapter import ItemAdapter
from scrapy import Field, Item

from .._context import _TAG, ContextCodec, _loaded_class

# The receiver that stands for Scrapy's feed exporters.
FEEDS = "FEEDS"
Record = dict[str, Any]


class _ItemCodec(ContextCodec):
    def _read(self, fields: dict[str, Any]) -> object:
        tag, content = fields.get(_TAG, (None, None))
        if tag == "item" and (kind := _loaded_class(*content[:2])) and issubclass(kind, Item):
            # An earlier worker may have declared fields while it ran.
            for name in content[2]:
                kind.fields.setdefault(name, Field())
        return super()._read(fields)


class _FeedCodec(ContextCodec):
    def _plain(self, value: Any) -> object:
        try:
            return super()._plain(value)
        except TypeError:
            if isinstance(value, list | tuple):
                return self._plain(list(value))
            return self._plain(dict(ItemAdapter(value))) if ItemAdapter.is_item(value) else str(value)


class Journal:
    """A file with one JSON record on each line.

    A page's record is on disk before mocra can commit the page. If a crash comes between the two, mocra
    repeats the page. It then gets the recorded output, and the pipelines do not see its items again.
    """

    def __init__(self, file: IO[bytes], spider: type, receivers: set[str]) -> None:
        self.receivers = receivers
        #: Whether an earlier worker has recorded the current page.
        self.is_repeat = False
        #: The receivers of which no item is missing.
        self.complete = set(receivers)
        #: The last record about each feed file.
        self.files: dict[str, Record] = {}
        self._file = file
        self._codec = _ItemCodec(spider)
        self._feed_codec = _FeedCodec(spider)
        self._offsets: dict[str, int] = {}
        self._closed_at = 0
        # The output of failed pages, which a requeue produces again.
        self._partial: Counter[str] = Counter()
        self._items: list[tuple[dict[str, str | None], str | None]] = []
        self._load()

    def _load(self) -> None:
        for offset, record in self._records(0):
            self.complete.intersection_update(record.get("receivers", self.receivers))
            if "closed" in record:
                self._closed_at = offset
            elif "file" in record:
                self.files[record["file"]] = record
            elif record.get("page"):
                self._offsets[record["page"]] = offset
            for inputs, text in record.get("items", ()):
                self.complete -= {name for name, value in inputs.items() if value is None}
                if text and not record["page"]:
                    self._partial[text] += 1

    def _records(self, offset: int) -> Iterator[tuple[int, Record]]:
        while self._file.seek(offset) == offset and (line := self._file.readline()):
            if not line.endswith(b"\n"):
                # A kill has cut it short, so its page was not committed.
                self._file.truncate(offset)
                return
            try:
                yield offset, json.loads(line)
            except ValueError:
                self.complete.clear()
            offset += len(line)

    def write(self, record: Record) -> None:
        self._file.seek(0, os.SEEK_END)
        self._file.write(json.dumps(record, separators=(",", ":")).encode() + b"\n")
        self._file.flush()
        os.fdatasync(self._file.fileno())

    def encode(self, receiver: str, item: object) -> str | None:
        """None for an item that is not data."""
        try:
            return (self._feed_codec if receiver == FEEDS else self._codec).encode(item, is_limited=False)
        except (TypeError, RecursionError):
            self.complete.discard(receiver)
            return None

    def begin_page(self, key: str) -> list[str]:
        """Returns the output of a page that is repeated."""
        self.is_repeat = key in self._offsets
        if not self.is_repeat:
            return []
        _, record = next(self._records(self._offsets.pop(key)))
        return [text for _, text in record["items"] if text]

    def add(self, inputs: dict[str, str | None], text: str | None) -> None:
        """Notes an item as each receiver got it, and as the output has it."""
        if text and self._partial[text]:
            self._partial[text] -= 1
            inputs = {}
        if inputs or text:
            self._items.append((inputs, text))

    def end_page(self, key: str | None) -> None:
        """`key` is None for a page that has failed, and must be processed again."""
        items = self._items
        self._items = []
        self.is_repeat = False
        if items:
            self.write({"page": key, "items": items})

    def items(self, receiver: str, since_closing: bool = False) -> Iterator[Any]:
        for _, record in self._records(self._closed_at if since_closing else 0):
            for inputs, _ in record.get("items", ()):
                if inputs.get(receiver):
                    yield self._codec.decode(inputs[receiver])
