#!/usr/bin/env python3
"""Measures rendering: against Playwright, `auto` against `always` and `never`, and memory over time.

usage: compare_browser.py MOCRA [--python PYTHON_WITH_PLAYWRIGHT] [--only ROW] [sizes: see --help]

CPU time includes every process that the client starts. Both clients drive the same sandboxed Chromium with
two pages at a time, a new context per page, the same quiet time, and no images, fonts or media.
"""

import argparse
import contextlib
import ctypes
import json
import os
import re
import resource
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

CHROMIUM = "/usr/lib/chromium/chromium-headless-shell"
DOCUMENTATION = "/usr/share/doc/python3/html"
PR_SET_CHILD_SUBREAPER = 36
SCRIPT = "fetch('/data' + location.pathname).then(r => r.json()).then(html => app.innerHTML = html)"


class Origin(SimpleHTTPRequestHandler):
    """/EVERY/N is page N of a site on which one page in EVERY needs scripts. Other paths are files."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    scripted_pages = 0

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments, directory=DOCUMENTATION)

    def do_GET(self) -> None:
        match = re.fullmatch(r"(/data)?/(\d+)/(\d+)", self.path)
        if self.path == "/app.js":
            return self.reply(SCRIPT, "text/javascript")
        if not match:
            return super().do_GET()
        content = f"<h1>Page {match[3]}</h1><img src=/image.png>"
        content += "".join(f"<a href=#{number}>Section {number}</a> " for number in range(500))
        if match[1]:
            Origin.scripted_pages += 1
            return self.reply(json.dumps(content), "application/json")
        if int(match[3]) % int(match[2]) == 0:
            content = "<div id=app></div><script src=/app.js></script>"
        self.reply(f"<!doctype html><title>Page</title>{content}", "text/html")

    def reply(self, text: str, media_type: str) -> None:
        self.send_response(200)
        self.send_header("Content-Type", media_type)
        self.send_header("Content-Length", str(len(text)))
        self.send_header("Cache-Control", "max-age=3600")
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, format: str, *arguments: Any) -> None:
        pass


def cpu_seconds(command: list[str], watch: Callable[[], None] | None = None) -> float:
    """Runs a command. As the subreaper, this process also collects the browsers that outlive it."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    while watch and process.poll() is None:
        watch()
        time.sleep(0.5)
    if process.wait() != 0:
        raise SystemExit(f"{command[0]} exited with code {process.returncode}")
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def descendant_memory_mib(parent: int) -> float:
    """The proportional set size of all processes below `parent`, without files, which others may share."""
    total = 0.0
    with contextlib.suppress(OSError):
        for path in Path(f"/proc/{parent}/task").glob("*/children"):
            for child in path.read_text().split():
                with contextlib.suppress(OSError):
                    text = Path(f"/proc/{child}/smaps_rollup").read_text()
                    total += sum(map(int, re.findall(r"Pss_(?:Anon|Shmem): +(\d+)", text))) / 1024
                total += descendant_memory_mib(int(child))
    return total


class Benchmark:
    def __init__(self, options: argparse.Namespace, origin: str, directory: Path) -> None:
        self.options, self.origin = options, origin
        self.seeds, self.items = directory / "seeds.txt", directory / "items.jsonl"

    def write_seeds(self, every: int, count: int) -> None:
        self.seeds.write_text("".join(f"{self.origin}/{every}/{number}\n" for number in range(count)))

    def crawl(self, mode: str, *seeds: str) -> list[str]:
        self.items.unlink(missing_ok=True)
        return [
            self.options.mocra, "crawl", *(seeds or ["--from", str(self.seeds)]), f"--render={mode}",
            "--no-state", "--allow-private", "--delay=0", "--concurrency=4", "--quiet",
            "--select=h=css:h1::text",
            "--set=downloaders.browser.browsers=2", "--set=frontier.trap_guard=false", "-o", str(self.items),
        ]  # fmt: skip

    def check_items(self, count: int) -> None:
        found = sorted(json.loads(line)["h"] or "" for line in self.items.read_text().splitlines())
        if found != sorted(f"Page {number}" for number in range(count)):
            raise SystemExit(f"wrong items: {len(found)} of {count}, starting with {found[:3]}")

    def checked_cpu_seconds(self, command: list[str], count: int) -> float:
        seconds = cpu_seconds(command)
        self.check_items(count)
        return seconds

    def always(self) -> None:
        count = self.options.pages
        self.write_seeds(1, count)
        script = str(Path(__file__).parent / "peers/playwright_render.py")
        peer = [self.options.python, script, CHROMIUM, str(self.seeds), str(self.items)]
        ours, theirs = compare(
            self.options.rounds,
            lambda: 1000 * self.checked_cpu_seconds(self.crawl("always"), count) / count,
            lambda: 1000 * self.checked_cpu_seconds(peer, count) / count,
        )
        report(f"{count} scripted pages, CPU ms per page: mocra, Playwright", ours, theirs, 0.8)

    def auto(self) -> None:
        count = self.options.auto_pages
        self.write_seeds(10, count)
        auto, always = compare(
            self.options.rounds,
            lambda: self.checked_cpu_seconds(self.crawl("auto"), count),
            lambda: self.checked_cpu_seconds(self.crawl("always"), count),
        )
        report(f"{count} pages, a tenth scripted, CPU s: auto, always", auto, always, 0.2)

    def documentation(self) -> None:
        seed = self.origin + "/index.html"
        auto, never = compare(
            self.options.rounds,
            lambda: cpu_seconds(self.crawl("auto", seed)),
            lambda: cpu_seconds(self.crawl("never", seed)),
        )
        report("python3-doc, CPU s: auto, never", auto, never, 1.3)

    def memory(self) -> None:
        """Compares medians over the life of one pair of browsers, since memory falls when they are replaced.

        That life is scaled with the run, and is the default of 200 pages at 5,000.
        """
        count, first = self.options.long_pages, Origin.scripted_pages
        recycle = count // 25
        samples: list[tuple[int, float]] = []
        self.write_seeds(1, count)
        cpu_seconds(
            [*self.crawl("always"), f"--set=downloaders.browser.recycle_pages={recycle}"],
            lambda: samples.append((Origin.scripted_pages - first, descendant_memory_mib(os.getpid()))),
        )
        self.check_items(count)

        def before(page: int) -> float:
            return statistics.median(size for done, size in samples if page - 2 * recycle <= done < page)

        name = f"memory in MiB: after {count} pages, after {count // 10}"
        report(name, before(count), before(count // 10), 1.2)


def compare(rounds: int, *runs: Callable[[], float]) -> list[float]:
    """The median of each run, over interleaved rounds."""
    results = [[run() for run in runs] for _ in range(rounds)]
    return [statistics.median(column) for column in zip(*results, strict=True)]


def report(name: str, value: float, baseline: float, target: float) -> None:
    ratio = value / baseline
    verdict = "met" if ratio <= target else "MISSED"
    print(f"{name}: {value:.2f}, {baseline:.2f}; ratio {ratio:.2f}, target {target}: {verdict}", flush=True)


def main() -> None:
    rows = ["always", "auto", "documentation", "memory"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra")
    parser.add_argument("--python", default="python3", help="an interpreter that has Playwright")
    parser.add_argument("--pages", type=int, default=200, help="against Playwright")
    parser.add_argument("--auto-pages", type=int, default=200, help="for auto against always")
    parser.add_argument("--long-pages", type=int, default=5000, help="for memory; at least 250")
    parser.add_argument("--rounds", type=int, default=3, help="of each CPU comparison")
    parser.add_argument("--only", choices=rows, action="append")
    options = parser.parse_args()
    if options.long_pages < 250:
        parser.error("--long-pages: at least 250")
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        raise SystemExit("cannot become a subreaper")
    with ThreadingHTTPServer(("127.0.0.1", 0), Origin) as server, tempfile.TemporaryDirectory() as directory:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        benchmark = Benchmark(options, f"http://127.0.0.1:{server.server_port}", Path(directory))
        for row in options.only or rows:
            getattr(benchmark, row)()
        server.shutdown()


if __name__ == "__main__":
    main()
