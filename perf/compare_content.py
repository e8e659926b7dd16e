#!/usr/bin/env python3
"""The CPU time of crawling python3-doc to Markdown, beside kreuzcrawl (pip install kreuzcrawl)."""

import argparse
import functools
import json
import os
import resource
import statistics
import subprocess
import threading
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

SITE = "/usr/share/doc/python3/html"
PEER = Path(__file__).parent / "peers/kreuzcrawl_site.py"


class Handler(SimpleHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, format: str, *args: object) -> None:
        pass


def measure(command: list[str]) -> tuple[float, int]:
    """Returns the command's CPU seconds, and the number of distinct pages that it converted."""
    environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    output = subprocess.run(command, check=True, capture_output=True, env=environment).stdout
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    items = map(json.loads, output.splitlines())
    pages = {item["url"] for item in items if item.get("markdown")}
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, len(pages)


def serve(mocra: str, python: str) -> dict[str, list[str]]:
    """Starts the site, and returns the command with which each crawler converts it."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Handler, directory=SITE))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}/index.html"
    flags = [
        "--content",
        "markdown",
        "--include",
        r"\.html$",
        "--allow-private",
        "--delay",
        "0",
        "--no-state",
    ]
    return {"mocra": [mocra, "crawl", url, *flags], "kreuzcrawl": [python, str(PEER), url]}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", help="a release binary")
    parser.add_argument("python", help="a Python that has kreuzcrawl")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    commands = serve(options.mocra, options.python)
    ratios = []
    for _ in range(options.rounds):
        own, own_pages = measure(commands["mocra"])
        peer, peer_pages = measure(commands["kreuzcrawl"])
        print(
            f"mocra {own:.2f} s for {own_pages} pages, kreuzcrawl {peer:.2f} s for {peer_pages}", flush=True
        )
        ratios.append(own / own_pages / (peer / peer_pages))
    print(f"CPU per page: {statistics.median(ratios):.3f} x kreuzcrawl ({min(ratios):.3f}-{max(ratios):.3f})")


if __name__ == "__main__":
    main()
