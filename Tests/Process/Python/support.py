"""A loopback site, and `mocra crawl --spider` with the library of this checkout."""

import json
import os
import re
import subprocess
import sys
import textwrap
from pathlib import Path

from harness import ROOT, Skip, merged, wait_until
from Scraping.rig import Reply, Site, data, page, redirect

__all__ = ["Reply", "Skip", "data", "merged", "page", "redirect", "wait_until"]

ENVIRONMENT = {"PYTHONPATH": str(ROOT / "python"), "MOCRA_PYTHON": sys.executable}
FLAGS = ["--allow-private", "--delay", "0", "--disk-reserve", "0", "--loops", "1"]
PRELUDE = "import os, signal, sys, time\nfrom mocra_crawler import *\n"


def site(lab, answer, robots=None):
    server = Site(answer, robots)
    lab.callback(server.close)
    return server


def tree(lab, pages):
    """Page N links to the pages 2N + 1 and 2N + 2."""

    def answer(request):
        number = int(request.path[1:])
        links = "".join(f"<a href=/{n}></a>" for n in (2 * number + 1, 2 * number + 2) if n < pages)
        return page(f"<h1>{number}</h1>{links}")

    return site(lab, answer)


def write_spider(lab, body, url="", name="spider.py"):
    """Writes the body of a spider's class. It starts at URL/0."""
    head = f"{PRELUDE}class Test(Spider):\n    name = 'test'\n    start_urls = [{url + '/0'!r}]\n"
    path = lab.directory / name
    path.write_text(head + textwrap.indent(textwrap.dedent(body), "    "))
    return path


def environment(**more):
    own = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    return own | ENVIRONMENT | more


def start(lab, *arguments, **variables):
    process = subprocess.Popen(
        [lab.binary, *map(str, arguments)],
        cwd=lab.directory,
        env=environment(**variables),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    lab.enter_context(process)
    lab.callback(process.kill)
    return process


class Run:
    def __init__(self, process, code):
        self.output, self.log = process.communicate(timeout=600)
        assert process.returncode == code, f"exit code {process.returncode}:\n{self.log}"
        self.warnings = sorted(set(re.findall(r"(?m)^(?:warning|note) +(\w+) .*\([\d,]+\): ", self.log)))

    @property
    def items(self):
        return parsed(self.output)


def parsed(lines):
    items = map(json.loads, lines.splitlines())
    return [{name: value for name, value in item.items() if name != "_mocra_id"} for item in items]


def mocra(lab, *arguments, code=0, **variables):
    return Run(start(lab, *arguments, **variables), code)


def crawl(lab, spider, *arguments, code=0, **variables):
    return mocra(lab, "crawl", "--spider", spider, *FLAGS, *arguments, code=code, **variables)


def numbers(items):
    return sorted(item["n"] for item in items)


def children(process):
    tasks = Path(f"/proc/{process.pid}/task").glob("*/children")
    found = []
    for task in tasks:
        try:
            found += map(int, task.read_text().split())
        except OSError:
            continue  # The thread has ended.
    return found


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


# The body of a spider for `tree`, without the import of an HTML parser.
WALK = """
def walk(self, response):
    yield {"n": int(response.url.rpartition("/")[2])}
    for part in response.body.split(b"href=")[1:]:
        yield response.follow(part.partition(b">")[0].decode())
"""
