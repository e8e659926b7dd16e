"""Python's msgpack as the peer of the interoperable mode. A record is a line of hexadecimal digits.

  interoperable_peer.py make map|array SEED COUNT    writes random records
  interoperable_peer.py check map|array              checks the records on standard input, and echoes them

Each record describes its own fields as text. The reader compares that with the values it decoded.
"""

import random
import sys
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

import msgpack

FIELDS = ["date", "data", "url", "id", "amount", "wide", "note", "counts", "summary"]
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
MICROSECOND = timedelta(microseconds=1)


def summarize(record: dict[str, Any]) -> str:
    amount = f"{Decimal(record['amount']):f}"
    parts = [
        (record["date"] - EPOCH) // MICROSECOND,
        record["data"].hex(),
        record["url"],
        str(UUID(record["id"])).upper(),
        amount.rstrip("0").rstrip(".") if "." in amount else amount,
        int.from_bytes(record["wide"], "big", signed=True),
        "none" if record.get("note") is None else record["note"],
        sum(key * value for key, value in record["counts"].items()),
    ]
    return " ".join(map(str, parts))


def make(source: random.Random) -> dict[str, Any]:
    digits = source.getrandbits(source.randrange(1, 120)) + 1
    record = {
        "date": EPOCH + source.randrange(-(10**15), 4 * 10**15) * MICROSECOND,
        "data": source.randbytes(source.choice([0, 1, 15, 255, 256, 700])),
        "url": f"https://example.org/{source.getrandbits(40)}?q=a%20b",
        "id": str(UUID(int=source.getrandbits(128))),
        "amount": str(Decimal(f"{source.choice('+-')}{digits}e{source.randrange(-40, 40)}")),
        "wide": source.randbytes(16),
        "note": source.choice([None, "", "é漢🍺" * source.randrange(40)]),
        "counts": {source.randrange(-999, 999): source.randrange(99999) for _ in range(source.randrange(20))},
    }
    return record | {"summary": summarize(record)}


def main() -> None:
    is_array = sys.argv[2] == "array"
    if sys.argv[1] == "make":
        source = random.Random(int(sys.argv[3]))
        for _ in range(int(sys.argv[4])):
            record = make(source)
            print(msgpack.packb(list(record.values()) if is_array else record, datetime=True).hex())
        return
    for line in sys.stdin:
        value = msgpack.unpackb(bytes.fromhex(line), timestamp=3, strict_map_key=False)
        record = dict(zip(FIELDS, value, strict=True)) if is_array else value
        if summarize(record) != record["summary"]:
            sys.exit(f"read {summarize(record)}\nexpected {record['summary']}")
        print(msgpack.packb(value, datetime=True).hex())


main()
