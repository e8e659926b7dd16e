"""Length-prefixed MessagePack on a pair of descriptors."""

from __future__ import annotations

import os
from typing import Any

import msgpack  # type: ignore[import-untyped]

Message = dict[str, Any]

VERSION = 1
# Counts the compatible additions to this version.
REVISION = 1
FRAME_BYTES_MAX = 32 << 20


class Disconnected(BaseException):
    """mocra has gone. A callback's `except Exception` must not hide that."""


class Channel:
    def __init__(self, incoming: int, outgoing: int) -> None:
        self._incoming = open(incoming, "rb", buffering=1 << 16, closefd=False)
        self._outgoing = outgoing
        self._packer = msgpack.Packer(unicode_errors="replace")

    def _read(self, count: int) -> bytes:
        try:
            data = self._incoming.read(count)
        except OSError:
            raise Disconnected from None
        if len(data) < count:
            raise Disconnected
        return data

    def receive(self) -> Message:
        message: Message = msgpack.unpackb(self._read(int.from_bytes(self._read(4))))
        return message

    def send(self, message: Message) -> None:
        body = self._packer.pack(message)
        if len(body) > FRAME_BYTES_MAX:
            raise ValueError(f"an item or a request is larger than {FRAME_BYTES_MAX >> 20} MiB")
        rest = memoryview(len(body).to_bytes(4) + body)
        try:
            while rest:
                rest = rest[os.write(self._outgoing, rest) :]
        except OSError:
            raise Disconnected from None
