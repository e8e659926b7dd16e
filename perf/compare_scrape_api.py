#!/usr/bin/env python3
"""The CPU time of a scrape against that of the same page in a crawl, and a node's memory under overload.

Pages of python3-doc are converted to Markdown. 64 callers scrape them, each from a host of its own.
"""

import argparse
import collections
import contextlib
import functools
import http.client
import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

from compare_content import SITE, Handler

CALLERS = 64
RATIO_MAX = 3.0
GROWTH_MAX = 1.1
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}


def start_origins() -> list[str]:
    origins = []
    for number in range(1, CALLERS + 1):
        server = ThreadingHTTPServer((f"127.0.1.{number}", 0), functools.partial(Handler, directory=SITE))
        threading.Thread(target=server.serve_forever, args=(5,), daemon=True).start()
        origins.append(f"http://127.0.1.{number}:{server.server_port}")
    return origins


def crawl(mocra: str, origins: list[str], *flags: str) -> tuple[float, list[str]]:
    """Returns the CPU seconds, and the path of each page that was converted."""
    command = [mocra, "crawl", *(origin + "/index.html" for origin in origins), "--content=markdown"]
    command += [r"--include=\.html$", "--allow-private", "--delay=0", "-o", "items.jsonl", *flags]
    with tempfile.TemporaryDirectory() as folder:
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        subprocess.run(command, check=True, capture_output=True, cwd=folder, env=ENVIRONMENT)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        items = map(json.loads, Path(folder, "items.jsonl").read_bytes().splitlines())
        paths = [urlsplit(item["url"]).path for item in items if item["status"] == 200]
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, paths


class Node:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        assert process.stdout
        self.pid = process.pid
        self.address = process.stdout.readline().strip().removeprefix("API URL: http://")
        self.key = process.stdout.readline().split()[-1]

    def scrape(self, connection: http.client.HTTPConnection, url: str) -> int:
        headers = {"Authorization": f"Bearer {self.key}", "Content-Type": "application/json"}
        connection.request("POST", "/v2/scrape", json.dumps({"url": url}).encode(), headers)
        response = connection.getresponse()
        body = response.read()
        assert response.status != 200 or b'"markdown":' in body, body[:200]
        return response.status

    def cpu_seconds(self) -> float:
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def resident_mib(self) -> float:
        return int(Path(f"/proc/{self.pid}/statm").read_text().split()[1]) * resource.getpagesize() / 2**20


@contextlib.contextmanager
def serve(mocra: str, rate_limit: int) -> Iterator[Node]:
    command = [mocra, "serve", "--port=0", "--allow-private", "--set=politeness.delay_ms=0"]
    command += [f"--set=api.rate_limit={rate_limit}", "--set=logger.level=error"]
    with (
        tempfile.TemporaryDirectory() as folder,
        subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True, env=ENVIRONMENT) as process,
    ):
        try:
            yield Node(process)
        finally:
            process.terminate()


def scrape_all(mocra: str, origins: list[str], paths: list[str]) -> float:
    """Returns the node's CPU seconds, including its start, as for a crawl."""
    with serve(mocra, rate_limit=1_000_000) as node, ThreadPoolExecutor(CALLERS) as pool:

        def call(number: int) -> None:
            with contextlib.closing(http.client.HTTPConnection(node.address)) as connection:
                for path in paths[number::CALLERS]:
                    status = node.scrape(connection, origins[number] + path)
                    assert status == 200, f"{path}: status {status}"

        list(pool.map(call, range(CALLERS)))
        return node.cpu_seconds()


def compare_cpu(mocra: str, origins: list[str], copies: int, rounds: int) -> bool:
    ratios, ratios_in_memory = [], []
    for _ in range(rounds):
        persistent, paths = crawl(mocra, origins[:copies], "--disk-reserve=0")
        in_memory, _ = crawl(mocra, origins[:copies], "--no-state")
        scraped = scrape_all(mocra, origins, paths)
        costs = [f"{seconds / len(paths) * 1e6:.0f}" for seconds in (scraped, persistent, in_memory)]
        print(
            "{} pages, CPU µs each: scrape {}, crawl {}, --no-state {}".format(len(paths), *costs), flush=True
        )
        ratios.append(scraped / persistent)
        ratios_in_memory.append(scraped / in_memory)
    ratio = statistics.median(ratios)
    print(f"scrape: {ratio:.2f} x a crawl ({min(ratios):.2f}-{max(ratios):.2f}), target {RATIO_MAX}")
    print(f"scrape: {statistics.median(ratios_in_memory):.2f} x a crawl with --no-state")
    return ratio <= RATIO_MAX


def overload(mocra: str, origins: list[str], rate_limit: int, seconds: int) -> bool:
    """Offers ten times the rate limit. The first third of the time is for warming up."""
    paths = sorted(f"/tutorial/{page.name}" for page in Path(SITE, "tutorial").glob("*.html"))
    interval = CALLERS / (10 * rate_limit)
    with serve(mocra, rate_limit) as node, ThreadPoolExecutor(CALLERS) as pool:
        start = time.monotonic()

        def call(number: int) -> collections.Counter[int]:
            statuses: collections.Counter[int] = collections.Counter()
            with contextlib.closing(http.client.HTTPConnection(node.address)) as connection:
                while time.monotonic() < start + seconds:
                    turn = statuses.total()
                    time.sleep(max(0, start + (turn + number / CALLERS) * interval - time.monotonic()))
                    statuses[node.scrape(connection, origins[number] + paths[turn % len(paths)])] += 1
            return statuses

        calls, samples = pool.map(call, range(CALLERS)), []
        for _ in range(30):
            time.sleep(seconds / 30)
            samples.append(node.resident_mib())
        statuses = sum(calls, collections.Counter[int]())
    middle, last = statistics.median(samples[10:20]), statistics.median(samples[20:])
    offered = statuses.total() / seconds / rate_limit
    print(f"{offered:.1f} x the rate limit of {rate_limit}/s for {seconds} s, statuses {dict(statuses)}")
    print(f"memory: {middle:.0f} MiB in the second third, {last:.0f} MiB in the last, target {GROWTH_MAX} x")
    return offered >= 9 and statuses.keys() == {200, 429} and last <= GROWTH_MAX * middle


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", help="a release binary")
    parser.add_argument("--rounds", type=int, default=3, help="0 skips the CPU comparison")
    parser.add_argument("--copies", type=int, default=4, help="how often a round converts the site")
    parser.add_argument("--rate-limit", type=int, default=100)
    parser.add_argument("--seconds", type=int, default=180, help="of overload; 0 skips it")
    options = parser.parse_args()
    mocra, origins, results = os.path.abspath(options.mocra), start_origins(), []
    if options.rounds:
        results.append(compare_cpu(mocra, origins, options.copies, options.rounds))
    if options.seconds:
        results.append(overload(mocra, origins, options.rate_limit, options.seconds))
    print("met" if all(results) else "missed")
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
