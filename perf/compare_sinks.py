#!/usr/bin/env python3
"""Items per second of each database and broker sink, beside its bare client library on the same server.

mocra crawls JSON pages of 1,000 items each, so that its time is the sink's. The row `feed` shows the rate of
the same crawl without a server. Both sides send batches of 1,000 items of 500 bytes, without TLS.
"""

import argparse
import importlib
import json
import re
import shutil
import statistics
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[1]
# The tests' servers. They need the tests' module `origin`, not the one beside this file.
sys.path[:0] = [str(ROOT / "Tests/Process"), str(ROOT / "Tests/Process/Harness")]
servers = importlib.import_module("Sinks.servers")

TARGET_RATIO = 0.8
PAGE_ITEMS = 1_000
PAGE = json.dumps([0] * PAGE_ITEMS).encode()
# The rest of the 500 bytes is `{"text":"","_mocra_id":"ID"}`. A constant costs the crawl the least.
TEXT = "0" * 409
MODULE = """[[modules]]
name = "feed"
start = {urls}

[[modules.nodes]]
key = "page"
each = {{ json = "$[*]" }}
fields = {{ text = {{ value = "{text}" }} }}
"""


class Row(NamedTuple):
    name: str
    # The class in servers.py, or None for a file.
    server: str | None
    library: str
    pages: int
    # Whether Redis syncs every write to disk.
    syncs: bool = False


ROWS = [
    Row("sqlite", None, "sqlite3", 200),
    Row("mariadb", "MariaDB", "mariadb", 100),
    Row("redis", "Redis", "hiredis", 400),
    Row("redis", "Redis", "hiredis", 50, syncs=True),
    Row("mqtt", "Mosquitto", "mosquitto", 100),
    Row("rabbitmq", "RabbitMQ", "rabbitmq", 50),
]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    first_request: float | None = None

    def do_GET(self) -> None:
        Handler.first_request = Handler.first_request or time.monotonic()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(PAGE)))
        self.end_headers()
        self.wfile.write(PAGE)

    def log_message(self, format: str, *args: object) -> None:
        pass


def crawl(lab: Any, port: int, pages: int, *outputs: object) -> float:
    """Returns the seconds from the first request until mocra has exited."""
    module = lab.directory / "feed.toml"
    urls = [f"http://127.0.0.1:{port}/{page}" for page in range(pages)]
    module.write_text(MODULE.format(urls=json.dumps(urls), text=TEXT))
    state = ["--state", lab.directory / "state", "--fresh"] if lab.options.persistent else ["--no-state"]
    flags = ["--allow-private", "--delay", "0", "--robots", "ignore", "--loops", "1", "--json"]
    Handler.first_request = None
    summary = json.loads(servers.output(lab.binary, "crawl", "--module", module, *flags, *state, *outputs))
    assert Handler.first_request and summary["items"] == pages * PAGE_ITEMS, summary
    return time.monotonic() - Handler.first_request


def discard(server: Any, row: Row, target: str, items: int) -> None:
    """Checks the count where that is cheap, and frees the server's space for the next turn."""
    if row.name == "mariadb":
        assert server.query(f"SELECT count(*) FROM crawl.{target}; DROP TABLE crawl.{target}") == [str(items)]
    elif row.name == "redis":
        assert server.call("XLEN", target) == str(items)
        server.call("DEL", target)
    elif row.name == "rabbitmq":
        server.api("DELETE", f"queues/%2F/{target}")


def compare(lab: Any, port: int, row: Row) -> None:
    pages = max(1, round(row.pages * lab.options.scale))
    items, peer = pages * PAGE_ITEMS, lab.directory / "peer"
    subprocess.run(
        ["cc", "-O2", ROOT / f"perf/peers/{row.name}_sink.c", f"-l{row.library}", "-o", peer], check=True
    )
    server = getattr(servers, row.server)(lab) if row.server else None
    if server and row.name == "redis":
        # A rewrite of the log would slow down whichever side it happens to hit.
        server.call("CONFIG", "SET", "auto-aof-rewrite-percentage", 0)
        server.call("CONFIG", "SET", "appendonly", "yes" if row.syncs else "no")

    def turn(side: str, number: int) -> float:
        target = f"{side}{number}"
        path = lab.directory / f"{target}.db"
        if server:
            server.prepare(target)
        if side == "peer":
            login = (servers.USER, servers.PASSWORD)
            seconds = float(servers.output(peer, server.port if server else path, *login, target, items))
        elif server:
            seconds = crawl(lab, port, pages, "-o", server.url(target), "--output-secret", server.secret_file)
        else:
            seconds = crawl(lab, port, pages, "-o", path)
        discard(server, row, target, items)
        path.unlink(missing_ok=True)
        return items / seconds

    rounds = [
        {side: turn(side, number) for side in (("peer", "mocra") if number % 2 else ("mocra", "peer"))}
        for number in range(lab.options.rounds)
    ]
    ratios = [rates["mocra"] / rates["peer"] for rates in rounds]
    own, bare = (statistics.median(rates[side] for rates in rounds) for side in ("mocra", "peer"))
    ratio = statistics.median(ratios)
    print(
        f"{row.name + ('+fsync' if row.syncs else ''):11} {own:9,.0f}/s beside {bare:9,.0f}/s:",
        f"{ratio:.2f} ({min(ratios):.2f}-{max(ratios):.2f})",
        "met" if ratio >= TARGET_RATIO else "missed",
        flush=True,
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", help="a release binary")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", metavar="REGEX", default="", help="run only the matching rows")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of items")
    parser.add_argument("--persistent", action="store_true", help="also store the items in the crawl's state")
    options = parser.parse_args()
    origin = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=origin.serve_forever, daemon=True).start()
    for row in [None, *(row for row in ROWS if re.search(options.only, row.name))]:
        lab = servers.Lab(options)
        lab.callback(shutil.rmtree, lab.directory)
        with lab:
            if row:
                compare(lab, origin.server_port, row)
            else:
                pages = max(1, round(400 * options.scale))
                seconds = crawl(lab, origin.server_port, pages, "-o", "/dev/null")
                print(f"{'feed':11} {pages * PAGE_ITEMS / seconds:9,.0f}/s", flush=True)


if __name__ == "__main__":
    main()
