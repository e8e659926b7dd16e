"""Length-prefixed MessagePack on a pair of descriptors."""

from __future__ import annotations

import os
import threading
from collections import deque
from typing import Any

import msgpack  # type: ignore[import-untyped]

Message = dict[str, Any]

VERSION = 1
# Counts the compatible additions to this version.
REVISION = 2
FRAME_BYTES_MAX = 32 << 20


class Disconnected(BaseException):
    """mocra has gone. A callback's `except Exception` must not hide that."""


class Halt(Exception):
    """The spider must not be opened. mocra ends the run, and leaves its pages queued."""


class Channel:
    def __init__(self, incoming: int, outgoing: int) -> None:
        self._incoming = open(incoming, "rb", buffering=1 << 16, closefd=False)
        self._outgoing = outgoing
        self._packer = msgpack.Packer(unicode_errors="replace")
        self._sending = threading.Lock()
        self._postponed: deque[Message] = deque()

    def _read(self, count: int) -> bytes:
        try:
            data = self._incoming.read(count)
        except OSError:
            raise Disconnected from None
        if len(data) < count:
            raise Disconnected
        return data

    def receive(self) -> Message:
        return self._postponed.popleft() if self._postponed else self._next()

    def receive_fetched(self) -> Message:
        """The next result of a fetch. The calls before it are kept for `receive`."""
        while (message := self._next())["type"] != "fetched":
            self._postponed.append(message)
        return message

    def _next(self) -> Message:
        message: Message = msgpack.unpackb(self._read(int.from_bytes(self._read(4))))
        return message

    def send(self, message: Message) -> None:
        with self._sending:
            self._write(message)

    def _write(self, message: Message) -> None:
        body = self._packer.pack(message)
        if len(body) > FRAME_BYTES_MAX:
            raise ValueError(f"an item or a request is larger than {FRAME_BYTES_MAX >> 20} MiB")
        rest = memoryview(len(body).to_bytes(4) + body)
        try:
            while rest:
                rest = rest[os.write(self._outgoing, rest) :]
        except OSError:
            raise Disconnected from None
