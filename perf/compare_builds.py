#!/usr/bin/env python3
"""Compares the codec and fetch benchmarks of two mocra-bench binaries. See docs/performance.md."""

import argparse
import functools
import json
import os
import statistics
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from clients import require, run_mocra, timed
from compare_fetch import ROWS, Row
from origin import Failure, origin

# A codec round is timed by the clock, so the builds take many short turns instead of sharing a core.
CODEC_ROUNDS: int = 81
CODEC_TURNS: int = 10_000


def print_row(name: str, this: list[float], against: list[float]) -> None:
    ratios = [one / other for one, other in zip(this, against, strict=True)]
    print(
        f"{name:<28}{statistics.median(this):10.1f}{statistics.median(against):10.1f}"
        f"  {statistics.median(ratios):.2f} ({min(ratios):.2f}-{max(ratios):.2f})",
        flush=True,
    )


def compare_codec(binaries: list[str], core: int) -> None:
    times: dict[str, tuple[list[float], list[float]]] = {}
    for index in range(CODEC_ROUNDS):
        for side in (index % 2, 1 - index % 2):
            command = [binaries[side], "codec", "--json", "--rounds", "1", "--turns", str(CODEC_TURNS)]
            for row in json.loads(timed(core, command)[0])["rows"]:
                times.setdefault(row["row"], ([], []))[side].append(row["ns"])
    for name, pair in times.items():
        print_row(f"codec {name}, ns", *pair)


def fetch_cpu_us(core: int, row: Row, mode: str, url: str, ca: str, binary: str) -> float:
    # Opening many connections would dominate a short round.
    seconds = 10 if row.connections > 64 else 2
    options = argparse.Namespace(mocra_bench=binary, client_core=core, seconds=seconds)
    result = run_mocra(options, row, url, ca, mode, "ring")
    if result["errors"]:
        raise Failure(f"{binary} had {result['errors']} failed requests in {row.name}")
    return float(result["cpu_us"])


def compare_at_once(name: str, measure: Callable[[str], float], binaries: list[str], rounds: int) -> None:
    """Runs both builds at once, so that a change in the machine's speed affects both."""
    with ThreadPoolExecutor(2) as pool:
        pairs = [list(pool.map(measure, binaries)) for _ in range(rounds)]
    print_row(name, [pair[0] for pair in pairs], [pair[1] for pair in pairs])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("this", help="the mocra-bench binary to measure")
    parser.add_argument("against", help="the binary to compare it with")
    parser.add_argument("--rounds", type=int, default=5, help="rounds of each fetch row (default: 5)")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    require(["nginx", "openssl", "taskset"])
    binaries = [os.path.abspath(options.this), os.path.abspath(options.against)]
    cores = sorted(os.sched_getaffinity(0))
    print(f"{'':<28}{'this':>10}{'against':>10}  ratio")
    compare_codec(binaries, cores[-1])
    with origin(cores[0], 4096) as served:
        for row in ROWS:
            url = served.url(row.kind, row.path)
            for mode in row.targets:
                measure = functools.partial(fetch_cpu_us, cores[-1], row, mode, url, served.ca)
                compare_at_once(f"{row.name} {mode}, µs", measure, binaries, options.rounds)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
