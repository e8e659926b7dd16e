#!/usr/bin/env python3
"""Compares the CPU time per request of Fetcher, FetchClient on each transport, and AsyncHTTPClient."""

import argparse
import itertools
import os
import statistics
import subprocess
import sys
from pathlib import Path

from origin import Failure, origin

PROTOCOLS = ("http", "https", "http2")
SIZES_KIB = (1, 100)
TASKS = (1, 64)


def measure(command: list[str]) -> float:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failure(f"{' '.join(command)} failed ({done.returncode}): {done.stdout}{done.stderr}")
    return float(done.stdout)


def ratio(these: list[float], those: list[float]) -> str:
    ratios = [one / other for one, other in zip(these, those, strict=True)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f}-{max(ratios):.2f})"


def compare(programs: dict[str, str], workload: list[str], rounds: int) -> list[str]:
    """Each client's median, then FetchClient's ratio to each other client. The order rotates by round."""
    names = list(programs)
    times: dict[str, list[float]] = {name: [] for name in names}
    for index in range(rounds):
        for name in names[index % len(names) :] + names[: index % len(names)]:
            times[name].append(measure([programs[name], name, *workload]))
    medians = [f"{statistics.median(times[name]):.1f}" for name in names]
    return medians + [ratio(times["FetchClient"], times[name]) for name in names if name != "FetchClient"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra_clients", help="a release build of the product mocra-clients")
    parser.add_argument("--peer", help="a release build of the product async-http-client-peer")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--requests", type=int, default=20_000, help="per round; a quarter of it for 100 KiB")
    parser.add_argument("--protocol", nargs="+", choices=PROTOCOLS, default=PROTOCOLS)
    options = parser.parse_args()
    if options.rounds < 1 or options.requests < 4 * max(TASKS):
        parser.error(f"--rounds must be at least 1, and --requests at least {4 * max(TASKS)}")
    programs = dict.fromkeys(("Fetcher", "FetchClient", "Portable"), options.mocra_clients)
    if options.peer:
        programs["AsyncHTTPClient"] = options.peer
    columns = ["Protocol", "KiB", "Tasks", *(f"{name}, µs" for name in programs)]
    columns += [f"FetchClient ÷ {name}" for name in programs if name != "FetchClient"]
    print(f"Load average: {os.getloadavg()[0]:.1f}\n\n| {' | '.join(columns)} |\n{'|---' * len(columns)}|")
    with origin(max(os.sched_getaffinity(0)), max(TASKS)) as server:
        for size in SIZES_KIB:
            (Path(server.ca).parent / "site" / f"{size}.bin").write_bytes(os.urandom(size << 10))
        for protocol, size, tasks in itertools.product(options.protocol, SIZES_KIB, TASKS):
            requests = options.requests if size == 1 else options.requests // 4
            workload = [server.url(protocol, f"{size}.bin"), server.ca, protocol, size << 10, tasks, requests]
            cells = compare(programs, [str(word) for word in workload], options.rounds)
            print(f"| {protocol} | {size} | {tasks} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    try:
        main()
    except (Failure, OSError) as error:
        sys.exit(f"compare_clients.py: {error}")
