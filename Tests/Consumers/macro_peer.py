"""msgspec's side of MacroPeers.swift: checks the batch on standard input, and writes its own."""

import sys
from datetime import UTC, datetime

import msgspec


class Ban(msgspec.Struct, tag=True, forbid_unknown_fields=True):
    user_id: int


class Put(msgspec.Struct, tag=True, omit_defaults=True):
    stored_at: datetime
    author: str | None
    timeout: int | None = 30


class Stop(msgspec.Struct, tag=True):
    pass


class Move(msgspec.Struct, tag=True, array_like=True):
    x: int
    y: int


class Halt(msgspec.Struct, tag=True, array_like=True):
    pass


class Batch(msgspec.Struct):
    commands: list[Ban | Put | Stop]
    compact: list[Move | Halt]


date = datetime.fromtimestamp(1_790_000_000, UTC)
batch = Batch([Ban(7), Put(date, None), Put(date, "a", None), Stop()], [Move(1, 2), Halt()])
received = msgspec.msgpack.decode(sys.stdin.buffer.read(), type=Batch)
assert received == batch, received
sys.stdout.buffer.write(msgspec.msgpack.encode(batch))
