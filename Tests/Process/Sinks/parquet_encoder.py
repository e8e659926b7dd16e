"""Tests of the Parquet encoder alone, on input and with limits that a crawl cannot give it."""

import json
import random
import subprocess
from pathlib import Path

import duckdb
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq
from Sinks.parquet_items import (
    INFER,
    TYPES,
    as_lines,
    build_converter,
    check_items,
    column_types,
    generate,
    read_rows,
)


class Converter:
    def __init__(self, directory: Path) -> None:
        self.program, self.path = build_converter(directory), directory / "items.parquet"

    def __call__(self, lines: bytes, schema: str | int = INFER, *group_bytes: int, error: str = "") -> Path:
        command = list(map(str, [self.program, self.path, schema, *group_bytes]))
        done = subprocess.run(command, input=lines, capture_output=True, timeout=120)
        assert (done.returncode, done.stdout.decode().strip()) == (bool(error), error), done.stderr
        return self.path


def check_generated_items(convert: Converter) -> None:
    items = generate(seed=1, count=4000)
    path = convert(as_lines(items), INFER, 150_000)
    assert column_types(path) == TYPES, column_types(path)
    check_items([path], items)
    check_statistics(path)
    # Cutting at the ends of a row group and inside one, then appending, gives the same file.
    whole, first = path.read_bytes(), pq.read_metadata(path).row_group(0).num_rows
    for kept in (0, 1, first, first + 1, 2500, len(items)):
        rest = b"".join(as_lines(items).splitlines(keepends=True)[kept:])
        assert convert(rest, kept, 150_000).read_bytes() == whole, kept


def check_types_are_inferred_again(convert: Converter) -> None:
    items = generate(seed=12, count=300)
    lines = as_lines(items).splitlines(keepends=True)
    whole = pq.read_table(convert(b"".join(lines)))
    types = column_types(convert.path)
    for kept in (0, 1, 3, 40, 299):
        convert(b"".join(lines[: kept + 1]))
        path = convert(b"".join(lines[kept:]), kept)
        assert column_types(path) == types, (kept, column_types(path))
        assert pq.read_table(path).select(whole.column_names[:-1]) == whole.drop_columns("_other"), kept
        check_items([path], items)

    # A declared type stays, and so does a time, whose text is lost.
    first = {"a": 1, "b": None, "c": [], "d": 1, "t": "1969-12-31T23:59:59.25+01:00", "f": 0.1, "nulls": None}
    later = {"a": 1.5, "b": 2, "c": [True], "d": 1.5, "t": "soon", "f": "x", "new": "x"}
    convert(as_lines([first]), json.dumps({"fields": {"d": "int"}, "rest": "infer"}))
    rows = read_rows([convert(as_lines([later] * 2), 1)])
    assert [row["_other"] for row in rows] == [{"f": 0.1}] + [{"d": 1.5, "t": "soon"}] * 2, rows
    assert rows[0]["t"].isoformat() == "1969-12-31T22:59:59.250000+00:00" and "nulls" in rows[0], rows

    # A complete sample is final.
    convert(as_lines([{"a": 1}] * 20), INFER, 100)
    assert read_rows([convert(as_lines([{"a": "x"}] * 40), 20, 100)])[-1]["_other"] == {"a": "x"}


def check_integers_take_later_fractions(convert: Converter) -> None:
    early = [{"first": n, "id": 2**62 * (n == 7) + n, "price": n % 3, "sizes": [n, None]} for n in range(900)]
    late = [{"sizes": [1.5, "x"], "price": 2**63 + 1}, {"price": 10.5, "id": 0.5, "sizes": [1, 2.5]}]
    late += [{"first": 1e-3}, {"price": 2**53 + 1}, *early]
    for kept in (900, 1000):
        convert(as_lines([*early, *late][: kept + 1]), INFER, 3200)
        path = convert(as_lines([*early, *late][kept:]), kept, 3200)
        assert list(column_types(path).values())[:-1] == ["double", "int64", "double", TYPES["weights"]]
        check_items([path], early + late)
        check_statistics(path, id_=800)


def check_statistics(path: Path, id_: int = 3210) -> None:
    file, encodings = pq.ParquetFile(path), set()
    assert file.num_row_groups > 5
    for number in range(file.num_row_groups):
        for index, values in enumerate(file.read_row_group(number).columns):
            chunk = file.metadata.row_group(number).column(index)
            statistics = chunk.statistics
            encodings |= set(chunk.encodings)
            assert chunk.compression == "ZSTD"
            if pa.types.is_list(values.type):
                values = pc.list_flatten(values)
            else:
                assert statistics.null_count == values.null_count, chunk
            if isinstance(values.type, pa.JsonType) or values.null_count == len(values):
                continue
            least, most = pc.min_max(values).as_py().values()
            if isinstance(most, str) and len((least + most).encode()) > 128:
                assert least.startswith(statistics.min) and most <= statistics.max, chunk
            else:
                assert (statistics.min, statistics.max) == (least, most), chunk
    assert "RLE_DICTIONARY" in encodings
    query = "SELECT DISTINCT id FROM read_parquet(?) WHERE id = ?"
    assert duckdb.execute(query, [str(path), id_]).fetchall() == [(id_,)]


def check_invalid_text(convert: Converter) -> None:
    rng = random.Random(2)
    alphabet = b"a\x80\x8f\x90\x9f\xa0\xbf\xc0\xc2\xe0\xe2\xed\xf0\xf4\xf5\xff"
    texts = [bytes(rng.choices(alphabet, k=rng.randrange(40))) for _ in range(1000)]
    path = convert(b"".join(b'{"text":"%b","json":{"%b":1}}\n' % (text, text) for text in texts))
    repaired = [text.decode(errors="replace") for text in texts]
    check_items([path], [{"text": text, "json": {text: 1}} for text in repaired])
    path = convert(rb'{"text":"\ud800 \ud83d\ude00","json":[["\udc00\\ud800\ud83d\ude00"]]}')
    check_items([path], [{"text": "\ufffd 😀", "json": [["\ufffd\\ud800😀"]]}])


def check_unusual_items(convert: Converter) -> None:
    deep = "[" * 2000 + "]" * 2000
    cases = {
        '{"n":1,"n":2,"":3,"_other":4,"a\\u0000":5}': {"n": 2, "": 3, "_other": 4, "a\0": 5},
        "[1]": {"_item": [1]},
        '{"cut":"\x01': {"_item": '{"cut":"\x01'},
        "": {"_item": ""},
        deep: {"_item": deep},
        '{"f":9007199254740993}': {"f": 2**53 + 1},
        '{"f":1e-999,"n":9223372036854775808}': {"f": 0, "n": 2**63},
    }
    for time in ("2016-12-31T23:59:60Z", "2024-01-01T00:00:00.0000001Z", "0001-01-01T00:00:00+01:00"):
        cases[json.dumps({"t": time})] = {"t": time}
    schema = json.dumps({"fields": {"n": "int", "f": "float", "t": "time"}, "rest": "infer"})
    rows = read_rows([convert("".join(line + "\n" for line in cases).encode(), schema)])
    assert [row["_other"] for row in rows] == list(cases.values()) and rows[0]["n"] == 1, rows

    wide = [{f"key {number}": number for number in range(start, start + 600)} for start in (0, 600)]
    check_items([convert(as_lines(wide))], wide)
    assert len(column_types(convert.path)) == 1001
    large = [{"text": "a"}, {"text": "é" * 20_000_000}, {"text": "b"}]
    check_items([convert(as_lines(large))], large)
    convert(b" " * (257 << 20), error="oversizedLine")


def check_foreign_and_damaged_files(convert: Converter) -> None:
    content = convert(as_lines(generate(seed=3, count=50))).read_bytes()
    pq.write_table(pq.read_table(convert.path), convert.path)
    for other in (convert.path.read_bytes(), content[:-1], content[:40] + bytes(40) + content[80:]):
        convert.path.write_bytes(other)
        convert(b"{}\n", 50, error="damaged")
        assert convert.path.read_bytes() == other


CHECKS = [
    check_generated_items,
    check_types_are_inferred_again,
    check_integers_take_later_fractions,
    check_invalid_text,
    check_unusual_items,
    check_foreign_and_damaged_files,
]
