"""Checks events with msgspec, and writes them back. Usage: dates_peer.py MICROSECONDS_SINCE_2001…"""

import sys
from datetime import UTC, datetime, timedelta

import msgspec


class Event(msgspec.Struct):
    at: datetime
    history: list[datetime]
    due: datetime | None = None


for line, microseconds in zip(sys.stdin, sys.argv[1:], strict=True):
    event = msgspec.msgpack.decode(bytes.fromhex(line), type=Event)
    moment = datetime(2001, 1, 1, tzinfo=UTC) + timedelta(microseconds=int(microseconds))
    assert event == Event(moment, [moment], event.due and moment), (event, moment)
    print(msgspec.msgpack.encode(event).hex())
