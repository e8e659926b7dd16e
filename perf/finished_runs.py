#!/usr/bin/env python3
"""Compares a node that has many finished runs with one that has few.

Each node executes its runs, of one page each, and is then restarted in turn with the other. Exits with 1 if
the start-up time, the memory after a restart or the time of GET /runs?limit=1 grows by more than half.
"""

import argparse
import contextlib
import http.client
import http.server
import json
import os
import re
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

RATIO_MAX = 1.5
CALLERS = 16
WAVE = 500
REQUESTS = 200
WAIT_S = 300
KEY = "finished-runs-0123456789abcdef0123456789"
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
CONFIGURATION = """
name = "bench"
api = {{ bind = "127.0.0.1", port = {port}, api_key = "{key}", rate_limit = 1000000 }}
crawler.task_concurrency = 64
politeness = {{ delay_ms = 0, robots = "ignore", adaptive = false }}
download_config.address_policy = "any"

[[modules]]
name = "pages"
start = ["{url}"]
# A module without a schedule would run at start-up.
cron = "0 0 29 2 *"
nodes = [{{ key = "page", fields = {{ title = "css:h1" }} }}]
"""


class Page(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        body = b"<h1>One page</h1>"
        head = b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: %d\r\n\r\n" % len(body)
        self.wfile.write(head + body)


class Origin(http.server.ThreadingHTTPServer):
    request_queue_size = 256


class Node:
    def __init__(self, process: subprocess.Popen[bytes], port: int, folder: Path) -> None:
        self.process, self.port, self.folder = process, port, folder
        self.local = threading.local()

    def call(self, method: str, path: str, body: str | None = None) -> str:
        if not hasattr(self.local, "connection"):
            self.local.connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=WAIT_S)
        connection: http.client.HTTPConnection = self.local.connection
        headers = {"Authorization": f"Bearer {KEY}", "Content-Type": "application/json"}
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            text = response.read().decode()
        except OSError:
            connection.close()
            raise
        if response.status >= 300:
            raise OSError(f"{method} {path}: {response.status} {text}")
        return text

    def wait_until(self, what: str, condition: Callable[[], bool], interval: float) -> None:
        deadline = time.monotonic() + WAIT_S
        while not condition():
            if self.process.poll() is not None or time.monotonic() > deadline:
                sys.exit(f"the node did not {what}:\n{(self.folder / 'log').read_text()[-2000:]}")
            time.sleep(interval)

    def is_ready(self) -> bool:
        with contextlib.suppress(OSError):
            self.call("GET", "/ready")
            return True
        return False

    def unfinished(self) -> int:
        status = json.loads(self.call("GET", "/status"))
        return int(status["running"] + status["waiting"])

    def require_completed(self, count: int) -> None:
        found = re.findall(r'^mocra_runs\{.*state="completed".*\} (\d+)$', self.call("GET", "/metrics"), re.M)
        if (completed := sum(map(int, found))) != count:
            sys.exit(f"{self.folder} has {completed} completed runs instead of {count}")

    def resident_mib(self) -> float:
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.partition("VmRSS:")[2].split()[0]) / 1024


@contextlib.contextmanager
def running(mocra: str, folder: Path, url: str) -> Iterator[tuple[Node, float]]:
    """Yields a node that is ready, and the milliseconds that it took."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    (folder / "node.toml").write_text(CONFIGURATION.format(port=port, key=KEY, url=url))
    command = [mocra, "run", "node.toml", "--data-dir", "data"]
    with open(folder / "log", "wb") as log:
        started = time.monotonic()
        with subprocess.Popen(command, cwd=folder, env=ENVIRONMENT, stdout=log, stderr=log) as process:
            try:
                node = Node(process, port, folder)
                node.wait_until("become ready", node.is_ready, 0.002)
                yield node, (time.monotonic() - started) * 1000
            finally:
                process.terminate()


def fill(mocra: str, folder: Path, url: str, count: int) -> float:
    """Executes the runs unless the folder has them, and returns the node's memory after the last one."""
    record = folder / "filled-mib"
    if not record.exists():
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        print(f"executing {count} runs in {folder}", file=sys.stderr)
        with running(mocra, folder, url) as (node, _), ThreadPoolExecutor(CALLERS) as pool:
            for first in range(0, count, WAVE):
                bodies = ['{"module": "pages"}'] * min(WAVE, count - first)
                list(pool.map(lambda body: node.call("POST", "/tasks/dispatch", body), bodies))
                node.wait_until("work off its queue", lambda: node.unfinished() <= WAVE // 2, 0.05)
            node.wait_until("finish its runs", lambda: node.unfinished() == 0, 0.05)
            node.require_completed(count)
            mib = node.resident_mib()
        record.write_text(str(mib))
    return float(record.read_text())


def measure(mocra: str, folder: Path, url: str, count: int) -> dict[str, float]:
    with running(mocra, folder, url) as (node, start_ms):
        node.require_completed(count)
        # Work that follows the start-up counts towards the memory.
        time.sleep(2)
        times = []
        for _ in range(REQUESTS):
            started = time.monotonic()
            page = node.call("GET", "/runs?limit=1")
            times.append((time.monotonic() - started) * 1000)
            if len(json.loads(page)["runs"]) != 1:
                sys.exit(f"GET /runs?limit=1 returned {page}")
        return {
            "start-up, ms": start_ms,
            "memory after a restart, MiB": node.resident_mib(),
            "GET /runs?limit=1, ms": statistics.median(times),
        }


def compare(mocra: str, directory: Path, counts: list[int], rounds: int) -> bool:
    """Prints the medians and their ranges, and returns whether all ratios are within the limit."""
    origin = Origin(("127.0.0.1", 0), Page)
    threading.Thread(target=origin.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{origin.server_port}/"
    sides = [(directory / f"runs-{count}", url, count) for count in counts]
    filled = [fill(mocra, *side) for side in sides]
    os.sync()
    pairs = [[measure(mocra, *side) for side in sides] for _ in range(rounds)]

    def print_row(name: str, few: list[float], many: list[float]) -> float:
        cells = (f"{statistics.median(side):.2f} ({min(side):.2f}-{max(side):.2f})" for side in (few, many))
        ratio = statistics.median(many) / statistics.median(few)
        print(f"{name:<32}{''.join(f'{cell:>28}' for cell in cells)}{ratio:8.2f}")
        return ratio

    print(f"{'finished runs':<32}{counts[0]:>28}{counts[1]:>28}{'ratio':>8}")
    ratios = [print_row(row, [a[row] for a, _ in pairs], [b[row] for _, b in pairs]) for row in pairs[0][0]]
    # This includes the store's caches and write buffers, which few runs do not fill.
    print_row("memory before it, MiB (no limit)", filled[:1], filled[1:])
    return max(ratios) <= RATIO_MAX


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("mocra", type=os.path.abspath)
    parser.add_argument("--few", type=int, default=1_000, help="runs of the first node (default: 1000)")
    parser.add_argument("--many", type=int, default=100_000, help="runs of the second (default: 100000)")
    parser.add_argument("--rounds", type=int, default=7, help="restarts of each node (default: 7)")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the nodes' data here, and reuse it")
    options = parser.parse_args()
    if not 0 < options.few < options.many or options.rounds < 1:
        parser.error("--few and --rounds must be at least 1, and --many more than --few")
    with tempfile.TemporaryDirectory() as temporary:
        directory = options.keep or Path(temporary)
        sys.exit(not compare(options.mocra, directory, [options.few, options.many], options.rounds))


if __name__ == "__main__":
    main()
