#!/usr/bin/env python3
"""The CPU time, size and memory of writing a million items as Parquet, beside pyarrow.

Both programs read the same JSON Lines file and write zstd. With a binary, the benchmark also crawls the items
from a JSON API, and compares a persistent crawl to Parquet with the same crawl to JSON Lines.
"""

import argparse
import functools
import itertools
import json
import random
import statistics
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]
PAGE_ITEMS = 1000
PYARROW = """
import sys, pyarrow as pa, pyarrow.json, pyarrow.parquet
types = pa.schema({"fetched_at": pa.timestamp("us", "UTC")})
options = pyarrow.json.ParseOptions(explicit_schema=types)
table = pyarrow.json.read_json(sys.argv[1], parse_options=options)
pyarrow.parquet.write_table(table, sys.argv[2], compression="zstd")
"""
# A child inherits its parent's peak memory, so a small process in between takes the measurement.
MEASURE = """
import os, sys
_, status, usage = os.wait4(os.posix_spawn(sys.argv[1], sys.argv[1:], os.environ), 0)
print(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)
sys.exit(status != 0)
"""


class Usage(NamedTuple):
    seconds: float
    mebibytes: float


class Handler(SimpleHTTPRequestHandler):
    def log_message(self, format: str, *args: object) -> None:
        pass


def products(count: int) -> Iterator[dict[str, object]]:
    rng = random.Random(1)
    words = ["".join(rng.choices("etaoinshrdlucmfw", k=rng.randint(2, 9))) for _ in range(20_000)]
    weights = list(itertools.accumulate(1 / rank for rank in range(1, len(words) + 1)))
    for number in range(count):
        title = rng.choices(words, cum_weights=weights, k=rng.randint(3, 12))
        time = datetime(2026, 1, 1, tzinfo=UTC) + timedelta(milliseconds=number * 7 + rng.randrange(500))
        yield {
            "url": f"https://shop{rng.randrange(500)}.example/{'-'.join(title[:3])}/{number}",
            "title": " ".join(title),
            "status": 200 if rng.random() < 0.97 else 404,
            "bytes": int(rng.lognormvariate(10, 1)),
            "price": round(rng.lognormvariate(3, 1), 2),
            "in_stock": rng.random() < 0.8,
            "brand": rng.choice(words[:2000]) if rng.random() < 0.9 else None,
            "tags": rng.choices(words[:200], k=rng.randrange(5)),
            "fetched_at": time.isoformat(timespec="milliseconds").replace("+00:00", "Z"),
        }


def measure(directory: Path, *command: object) -> Usage:
    arguments = [sys.executable, "-S", "-c", MEASURE, *map(str, command)]
    with open(directory / "items.jsonl", "rb") as lines:
        output = subprocess.run(
            arguments, stdin=lines, stdout=subprocess.PIPE, check=True, cwd=directory
        ).stdout
    return Usage(*map(float, output.split()[-2:]))


def check_rows(path: Path, count: int) -> None:
    code = "import sys, pyarrow.parquet as pq; print(pq.read_table(sys.argv[1]).num_rows)"
    if int(subprocess.check_output([sys.executable, "-c", code, path])) != count:
        sys.exit(f"{path.name} does not have {count} rows")


def report(label: str, ratios: list[float], unit: str) -> None:
    print(f"{label}: {statistics.median(ratios):.2f} x {unit} ({min(ratios):.2f}-{max(ratios):.2f})")


def compare_encoders(directory: Path, count: int, rounds: int) -> float:
    """Returns pyarrow's median CPU time."""
    sources = [*ROOT.glob("Sources/CMocraParquet/*.c"), ROOT / "Sources/CMocraJSON/json.c"]
    sources.append(ROOT / "Tests/Process/Sinks/parquet_convert.c")
    includes = [f"-I{ROOT}/Sources/{name}/include" for name in ("CMocraParquet", "CMocraJSON")]
    flags = ["-O2", "-D_GNU_SOURCE", *includes, *map(str, sources), "-lzstd", "-o", "convert"]
    subprocess.run(["clang", *flags], check=True, cwd=directory)
    ratios, peer_seconds = [], []
    for _ in range(rounds):
        own = measure(directory, "./convert", "own.parquet", '{"fields":{},"rest":"infer"}')
        peer = measure(directory, sys.executable, "-c", PYARROW, "items.jsonl", "peer.parquet")
        for name, usage in (("encoder", own), ("pyarrow", peer)):
            print(f"{name}: {usage.seconds:.2f} s, {usage.mebibytes:.0f} MiB", flush=True)
        ratios.append(own.seconds / peer.seconds)
        peer_seconds.append(peer.seconds)
    check_rows(directory / "own.parquet", count)
    report("CPU", ratios, "pyarrow")
    own_bytes, peer_bytes = ((directory / name).stat().st_size for name in ("own.parquet", "peer.parquet"))
    print(f"size: {own_bytes / peer_bytes:.2f} x pyarrow ({own_bytes:,} and {peer_bytes:,} bytes)")
    return statistics.median(peer_seconds)


def compare_crawls(directory: Path, mocra: Path, count: int, rounds: int, peer_seconds: float) -> None:
    server = ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Handler, directory=str(directory)))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    urls: list[str] = []
    with open(directory / "items.jsonl") as lines:
        while page := list(itertools.islice(lines, PAGE_ITEMS)):
            (directory / f"{len(urls)}.json").write_text(f"[{','.join(page)}]")
            urls.append(f"http://127.0.0.1:{server.server_port}/{len(urls)}.json")
    fields = ", ".join(f'{name} = "json:$.{name}"' for name in next(products(1)))
    (directory / "api.toml").write_text(
        f'[[modules]]\nname = "api"\nstart = {json.dumps(urls)}\n'
        f'[[modules.nodes]]\nkey = "page"\neach = "json:$[*]"\nfields = {{ {fields} }}\n'
    )
    crawl = [mocra, "crawl", "--module", "api.toml", "--allow-private", "--delay", "0", "--fresh", "--quiet"]
    ratios = []
    for _ in range(rounds):
        usages = {name: measure(directory, *crawl, "-o", f"crawl.{name}") for name in ("parquet", "jsonl")}
        for name, usage in usages.items():
            print(f"crawl to {name}: {usage.seconds:.2f} s, {usage.mebibytes:.0f} MiB", flush=True)
        ratios.append((usages["parquet"].seconds - usages["jsonl"].seconds) / peer_seconds)
    check_rows(directory / "crawl.parquet", count)
    report("CPU that Parquet adds to the crawl", ratios, "pyarrow")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", nargs="?", type=Path, help="a release binary")
    parser.add_argument("--items", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        with open(directory / "items.jsonl", "w") as lines:
            for item in products(options.items):
                print(json.dumps(item, separators=(",", ":")), file=lines)
        peer_seconds = compare_encoders(directory, options.items, options.rounds)
        if options.mocra:
            compare_crawls(directory, options.mocra.resolve(), options.items, options.rounds, peer_seconds)


if __name__ == "__main__":
    main()
