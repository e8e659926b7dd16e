#!/usr/bin/env python3
"""Compares Python spiders under mocra with the same callbacks under Scrapy, and tries a slow worker.

mocra is persistent and Scrapy is not. CPU time is that of all processes, including their start.
"""

import argparse
import contextlib
import json
import os
import random
import resource
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
SPIDERS = HERE / "peers/python_spiders.py"
PROJECT = HERE / "peers/scrapy_project.py"
# The row "project" runs one Scrapy project, unchanged, under both engines. "plain" is the same without its
# downloader middleware.
TARGETS = {"json": 0.15, "shop": 0.4, "plain": 0.52, "project": 0.7}
CONCURRENCY = 16
# How much memory may grow from the second quarter of a slow crawl to its last.
GROWTH_MAX = 1.15
NGINX = """daemon off; pid {0}/pid; error_log {0}/error.log; events {{}}
http {{ types {{ text/html html; application/json json; }} access_log off; keepalive_requests 1000000;
    client_body_temp_path {0}/t; proxy_temp_path {0}/t; fastcgi_temp_path {0}/t; uwsgi_temp_path {0}/t;
    scgi_temp_path {0}/t; server {{ listen 127.0.0.1:{1}; root {0}/site; }} }}
"""


def write_site(folder: Path, pages: int) -> None:
    """Trees of JSON pages of 2 KiB, and of shop pages of 18 KiB that also link to two known pages."""
    chance = random.Random(1)
    words = ["".join(chance.choices("abcdefghilmnoprstu", k=chance.randint(3, 9))) for _ in range(500)]

    def text(count: int) -> str:
        return " ".join(chance.choices(words, k=count))

    menu = "".join(f'<li class="entry"><a href="/category/{n}">{text(2)}</a></li>' for n in range(80))
    reviews = "".join(
        f'<div class="review"><h3>{text(3)}</h3><span class="stars">4</span><p>{text(38)}</p></div>'
        for _ in range(37)
    )
    offers = [{"seller": text(2), "price": n + 0.5, "note": text(7)} for n in range(20)]
    folder.mkdir()
    for number in range(pages):
        below = [n for n in range(4 * number + 1, 4 * number + 5) if n < pages]
        row = {"id": number, "name": text(3), "offers": offers, "next": [f"/{n}.json" for n in below]}
        (folder / f"{number}.json").write_text(json.dumps(row))
        links = "".join(f'<a href="/{n}.html">{text(2)}</a>' for n in [*below, number // 2 or 1, number or 1])
        (folder / f"{number}.html").write_text(
            f'<!doctype html><meta charset="utf-8"><title>Shop</title><nav><ul>{menu}</ul></nav><main>'
            f'<h1>Product {number}</h1><p class="price">{number}.50</p>'
            f'<ul class="tags"><li>{text(1)}</li></ul>{reviews}<div class="related">{links}</div></main>'
        )


@contextlib.contextmanager
def serving(folder: Path) -> Iterator[str]:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    (folder / "nginx.conf").write_text(NGINX.format(folder, port))
    folder.chmod(0o755)
    with subprocess.Popen(["/usr/sbin/nginx", "-e", "stderr", "-c", folder / "nginx.conf"]) as server:
        try:
            while not (folder / "pid").exists():
                if server.poll() is not None:
                    sys.exit("nginx did not start")
                time.sleep(0.05)
            yield f"http://127.0.0.1:{port}"
        finally:
            server.terminate()


class Bench:
    def __init__(self, options: argparse.Namespace, folder: Path, url: str) -> None:
        self.options, self.folder, self.url, self.output = options, folder, url, folder / "items.jsonl"
        self.environment = {name: value for name, value in os.environ.items() if "proxy" not in name.lower()}
        self.environment["PYTHONPATH"] = str(HERE.parent / "python")

    def spider(self, name: str, library: str) -> str:
        """Writes a file with only this spider."""
        if name in ("plain", "project"):
            return self.project("DOWNLOADER_MIDDLEWARES = {}\n" if name == "plain" else "")
        text = SPIDERS.read_text().replace("from mocra_crawler", f"from {library}")
        (self.folder / f"all_{library}.py").write_text(text)
        base = {"json": "Rows", "shop": "Shop", "slow": "Slow"}[name]
        seed = f"{self.url}/0.{'json' if name == 'json' else 'html'}"
        path = self.folder / f"{name}_{library}.py"
        path.write_text(
            f"import all_{library}\nclass Run(all_{library}.{base}):\n    start_urls = [{seed!r}]\n"
        )
        return str(path)

    def project(self, settings: str) -> str:
        """Writes a Scrapy project, and returns the file of its spider."""
        folder = self.folder / "project"
        folder.mkdir(exist_ok=True)
        (folder / "scrapy.cfg").write_text("[settings]\ndefault = shop\n")
        (folder / "shop.py").write_text(PROJECT.read_text() + settings)
        path = folder / "run.py"
        path.write_text(f"import shop\nclass Run(shop.Shop):\n    start_urls = ['{self.url}/0.html']\n")
        return str(path)

    def mocra(self, name: str) -> list[str]:
        command = [self.options.mocra, "crawl", "--spider", self.spider(name, "mocra_crawler")]
        command += ["--python", self.options.python, "-o", str(self.output), "--allow-private", "--quiet"]
        command += ["--state", str(self.folder / "state"), "--fresh", "--disk-reserve", "0"]
        return [*command, "--delay", "0", "--concurrency", str(CONCURRENCY), "--robots", "ignore"]

    def scrapy(self, name: str) -> list[str]:
        command = [self.options.python, "-m", "scrapy", "runspider", self.spider(name, "scrapy")]
        settings = ["LOG_LEVEL=ERROR", "TELNETCONSOLE_ENABLED=0", "REMOTE_CONTROL_ENABLED=0"]
        settings += [f"CONCURRENT_REQUESTS_PER_DOMAIN={CONCURRENCY}"]
        return [*command, "-O", str(self.output), *(f"--set={setting}" for setting in settings)]

    def items(self) -> list[str]:
        rows = [json.loads(line) for line in self.output.read_text().splitlines()]
        if len(rows) != self.options.pages:
            sys.exit(f"{len(rows)} items for {self.options.pages} pages")
        return sorted(json.dumps(row | {"_mocra_id": None}, sort_keys=True) for row in rows)

    def cpu_ms(self, command: list[str]) -> float:
        """Per page. mocra waits for its workers, so their time is part of its children's."""
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        # Scrapy finds its project from the working directory.
        folder = next(Path(part).parent for part in command if part.endswith(".py"))
        subprocess.run(command, env=self.environment, cwd=folder, check=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        seconds = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
        return 1000 * seconds / int(self.options.pages)

    def compare(self, name: str) -> bool:
        rounds = []
        for _ in range(self.options.rounds):
            ours, items = self.cpu_ms(self.mocra(name)), self.items()
            theirs = self.cpu_ms(self.scrapy(name))
            if self.items() != items:
                sys.exit(f"{name}: Scrapy's items differ")
            rounds.append((ours, theirs, ours / theirs))
        ours, theirs, ratio = map(statistics.median, zip(*rounds, strict=True))
        print(f"{name}: mocra {ours:.2f} ms of CPU per page, Scrapy {theirs:.2f} ms, {ratio:.3f} ×", end=" ")
        print(f"(target: at most {TARGETS[name]})", flush=True)
        return bool(ratio <= TARGETS[name])

    def slow_worker(self) -> bool:
        """The worker takes ten times as long for a page as a crawl of the site without one."""
        plain = [self.options.mocra, "crawl", f"{self.url}/0.html", "--exclude", "category"]
        started = time.monotonic()
        subprocess.run([*plain, *self.mocra("slow")[6:]], env=self.environment, check=True)
        seconds = 10 * (time.monotonic() - started) / self.options.pages
        command = [*self.mocra("slow"), "-a", f"seconds={seconds}", "--json"]
        # Without backpressure, pages would wait far longer than this.
        command += ["--set", "crawler.module_locker_ttl=2"]
        samples = []
        with subprocess.Popen(command, env=self.environment, stdout=subprocess.PIPE) as process:
            while process.poll() is None:
                samples.append(memory_mib(process.pid))
                time.sleep(0.1)
            summary = json.loads(process.communicate()[0])
        self.items()
        quarter = len(samples) // 4
        early, late = max(samples[quarter : 2 * quarter]), max(samples[3 * quarter :])
        print(f"slow: {1000 * seconds:.1f} ms more per page; {early:.0f} MiB in the second quarter,", end=" ")
        print(f"{late:.0f} MiB in the last; {summary['retries']} retries, exit code {process.returncode}")
        return bool(late <= GROWTH_MAX * early and summary["retries"] == 0 and process.returncode == 0)


def memory_mib(pid: int) -> float:
    """The anonymous resident memory of a process and its children. It is 0 once the process has ended."""
    try:
        fields = Path(f"/proc/{pid}/statm").read_text().split()
        lists = [path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/children")]
    except OSError:
        return 0
    own = (int(fields[1]) - int(fields[2])) * resource.getpagesize() / 2**20
    return own + sum(memory_mib(int(child)) for child in " ".join(lists).split())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", metavar="MOCRA", help="a release binary")
    parser.add_argument("--python", required=True, help="an interpreter that has Scrapy and msgpack")
    parser.add_argument("--pages", type=int, default=5000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", nargs="+", choices=[*TARGETS, "slow"], default=[*TARGETS, "slow"])
    options = parser.parse_args()
    options.mocra, options.python = (
        os.path.abspath(shutil.which(one) or one) for one in (options.mocra, options.python)
    )
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_site(folder / "site", options.pages)
        with serving(folder) as url:
            bench = Bench(options, folder, url)
            results = [bench.slow_worker() if row == "slow" else bench.compare(row) for row in options.only]
    sys.exit(0 if all(results) else "a target was missed")


if __name__ == "__main__":
    main()
