"""Seeded items, and a comparison with what pyarrow and DuckDB read from a Parquet file."""

import json
import random
import re
import subprocess
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq

ROOT = Path(__file__).resolve().parents[3]
INFER = '{"fields":{},"rest":"infer"}'
Item = dict[str, Any]

TEXTS = [
    "",
    "a",
    "Zürich",
    "日本語",
    "😀",
    '"quoted"',
    "back\\slash",
    "line\nfeed\t",
    "\0",
    "\x7f",
    "\U0010ffff",
]
MISFITS = ["text", 1.5, True, [[1]], {"a": None}, 2**63, [1, "two"], "2023-02-29T00:00:00Z", 7]
TYPES = {
    "id": "int64",
    "text": "string",
    "kind": "string",
    "count": "int64",
    "price": "double",
    "flag": "bool",
    "at": "timestamp[us, tz=UTC]",
    "tags": "list<element: string>",
    "sizes": "list<element: int64>",
    "weights": "list<element: double>",
    "marks": "list<element: bool>",
    "dates": "list<element: timestamp[us, tz=UTC]>",
    "offers": "extension<arrow.json>",
    "never": "string",
    "_other": "extension<arrow.json>",
}


def build_converter(directory: Path) -> Path:
    """Compiles parquet_convert.swift and the encoder as one module."""
    sources, parser = ROOT / "Sources", ROOT / "Sources/Parsing/CMocraJSON"
    (directory / "module.modulemap").write_text(f'module CMocraJSON {{ umbrella "{parser}/include" }}')
    subprocess.run(["clang", "-c", f"-I{parser}/include", parser / "json.c"], cwd=directory, check=True)
    files = [*sources.glob("Outputs/MocraParquet/**/*.swift"), *sources.glob("Parsing/MocraJSON/*.swift")]
    files += [Path(__file__).with_name("parquet_convert.swift"), "json.o"]
    flags = "-O -wmo -swift-version 6 -enable-experimental-feature Lifetimes -suppress-warnings -lzstd"
    flags += " -package-name mocra -module-name MocraJSON -o parquet_convert -I ."
    command = ["swiftc", *flags.split(), "-I", sources / "System/CZstd", *files]
    subprocess.run(command, cwd=directory, check=True)
    return directory / "parquet_convert"


def generate(seed: int, count: int) -> list[Item]:
    """Items with the columns of `TYPES`. Fields are shuffled, missing, null or of the wrong type at times."""
    rng = random.Random(seed)

    def text() -> str:
        return "".join(rng.choices(TEXTS, k=rng.choice([1, 3, 70])))

    def integer() -> int:
        return rng.choice([0, -1, 2**63 - 1, -(2**63), rng.getrandbits(rng.randrange(1, 63))])

    def number() -> float:
        digits = round(rng.uniform(-1e6, 1e6), rng.randrange(9))
        return rng.choice([digits, digits, rng.random() * 10.0 ** rng.randrange(-320, 308), -0.0, 3])

    def time() -> str:
        offset = timedelta(
            seconds=rng.randrange(9990 * 365 * 86400), microseconds=rng.choice([0, 1, 250_000])
        )
        zone = rng.choice([UTC, timezone(timedelta(minutes=rng.randrange(-1439, 1440)))])
        return (datetime(1, 1, 3, tzinfo=zone) + offset).isoformat().replace("+00:00", "Z")

    def several(make: Any) -> list[Any]:
        return [make() if rng.random() < 0.9 else None for _ in range(rng.choice([0, 1, 2, 5]))]

    def item(index: int) -> Item:
        fields: Item = {
            "text": text(),
            "kind": f"kind {index // 50 % 3 if index % 1000 < 500 else rng.randrange(300)}",
            "count": integer(),
            "price": number(),
            "flag": rng.random() < 0.5,
            "at": time(),
            "tags": several(lambda: rng.choice(TEXTS)),
            "sizes": several(integer),
            "weights": several(number),
            "marks": several(lambda: rng.random() < 0.5),
            "dates": several(time),
            "offers": several(lambda: {"seller": rng.choice(TEXTS), "stock": [integer()]}),
        }
        names = rng.sample(list(fields), len(fields)) if index % 7 == 6 else list(fields)
        for name in rng.sample(names, 2) if index > 0 else []:
            # Other text among the first times would make theirs a string column.
            may_differ = index > (2000 if name in ("at", "dates") else 200)
            fields[name] = rng.choice(MISFITS) if may_differ and rng.random() < 0.3 else None
        late = {"late": text()} if index > count * 0.99 else {}
        kept = {name: fields[name] for name in names if index == 0 or rng.random() < 0.95}
        return {"id": index, **kept, "never": None, **late}

    return [item(index) for index in range(count)]


def as_lines(items: Sequence[Item]) -> bytes:
    return "".join(json.dumps(item, ensure_ascii=i % 2 == 0) + "\n" for i, item in enumerate(items)).encode()


def column_types(path: Path) -> dict[str, str]:
    return {field.name: str(field.type) for field in pq.read_schema(path)}


def stored(value: Any, kind: Any) -> Any:
    """What a column of this type holds for a JSON value. Raises ValueError if the value does not fit."""
    if value is None or isinstance(kind, pa.JsonType):
        return value
    if pa.types.is_list(kind) and isinstance(value, list):
        return [stored(element, kind.value_type) for element in value]
    if pa.types.is_timestamp(kind) and isinstance(value, str) and re.match(r"[\d-]{10}T", value):
        return datetime.fromisoformat(value)
    fits = {
        "string": isinstance(value, str),
        "bool": isinstance(value, bool),
        "int64": type(value) is int and -(2**63) <= value < 2**63,
        "double": type(value) in (int, float) and float(value) == value,
    }
    if not fits.get(str(kind)):
        raise ValueError(value)
    return value


def expected_row(item: Item, kinds: dict[str, Any]) -> Item:
    row, other = dict.fromkeys(kinds), {}
    for name, value in item.items():
        try:
            row[name] = stored(value, kinds[name])
        except (KeyError, ValueError):
            other[name] = value
    return row | {"_other": other or None}


def read_rows(paths: Sequence[Path]) -> list[Item]:
    """The rows of files that have one schema, on which both readers must agree. JSON cells are parsed."""
    tables = [pq.read_table(path) for path in paths]
    rows: list[Item] = pa.concat_tables(tables).to_pylist()
    with duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1}) as connection:
        connection.execute("SET TimeZone = 'UTC'")
        second = connection.read_parquet(list(map(str, paths))).to_arrow_table().to_pylist()
    assert rows == second, next((pair for pair in zip(rows, second, strict=True) if pair[0] != pair[1]), None)
    for name in [field.name for field in tables[0].schema if isinstance(field.type, pa.JsonType)]:
        for row in rows:
            row[name] = row[name] and json.loads(row[name])
    return rows


def check_items(paths: Sequence[Path], items: Sequence[Item]) -> None:
    """Checks every value, in order."""
    kinds = {field.name: field.type for field in pq.read_schema(paths[0])}
    rows = read_rows(paths)
    assert len(rows) == len(items), f"{len(rows)} rows for {len(items)} items"
    for row, item in zip(rows, items, strict=True):
        assert row == expected_row(item, kinds), (row, item)
