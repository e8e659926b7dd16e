"""A loopback site that a function answers, and `mocra crawl` on a declared module."""

import json
import os
import re
import subprocess
import tempfile
import unittest
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from harness import MOCRA
from serving import Reply, Server


def page(body, title="Page", encoding="utf-8", **headers):
    text = f"<!doctype html><title>{title}</title><body>{body}"
    return Reply(text.encode(encoding), type=f"text/html; charset={encoding}", headers=headers)


def data(value, **headers):
    return Reply(json.dumps(value), type="application/json", headers=headers)


def redirect(target, status=302, cookie=None):
    cookies = {"Set-Cookie": f"{cookie}; Path=/"} if cookie else {}
    return Reply(status=status, headers={"Location": target, **cookies})


def rows(values):
    return "<ul>" + "".join(f"<li>{value}</li>" for value in values) + "</ul>"


class Request:
    def __init__(self, sent):
        self.method, self.target, self.headers, self.body = sent.method, sent.path, sent.headers, sent.body
        self.path, self.raw_query = urlsplit(sent.path)[2:4]
        self.cookies = dict(re.findall(r"(\w+)=([^;]*)", sent.headers.get("Cookie", "")))
        self.query, self.form = dict(parse_qsl(self.raw_query)), self.fields("utf-8")

    def fields(self, encoding):
        return dict(parse_qsl(self.body.decode("latin-1"), keep_blank_values=True, encoding=encoding))


class Site(Server):
    """`answer(request)` returns a Reply, or None for 404. `seen` has every request but robots.txt."""

    def __init__(self, answer, robots=None):
        self.answer, self.robots, self.seen = answer, robots, []
        super().__init__(self.respond)
        self.url = self.base_url

    def respond(self, sent):
        request = Request(sent)
        if request.path == "/robots.txt":
            reply = self.robots and Reply(self.robots, "text/plain")
        else:
            self.seen.append(request)
            reply = self.answer(request)
        return reply or Reply("Not found", status=404)


@dataclass
class Run:
    code: int
    output: bytes
    log: str

    @property
    def items(self):
        return [json.loads(line) for line in self.output.splitlines()]

    @property
    def warnings(self):
        return sorted(set(re.findall(r"(?m)^(?:warning|note) +(\w+) .*\([\d,]+\): ", self.log)))

    def values(self, name):
        return sorted(item[name] for item in self.items)


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def site(self, answer, robots=None):
        site = Site(answer, robots)
        self.addCleanup(site.close)
        return site

    def start(self, *arguments):
        environment = {
            name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")
        }
        pipe = subprocess.PIPE
        return subprocess.Popen(
            [MOCRA, *arguments], cwd=self.folder, env=environment, stdout=pipe, stderr=pipe
        )

    def mocra(self, *arguments):
        with self.start(*arguments) as process:
            try:
                output, log = process.communicate(timeout=180)
            finally:
                process.kill()
        return Run(process.returncode, output, log.decode())

    def crawl_arguments(self, *arguments, state=None, concurrency=1):
        storage = ["--state", state, "--disk-reserve", "0"] if state else ["--no-state"]
        limit = f"politeness.per_host_concurrency={concurrency}"
        return ["crawl", *arguments, "--allow-private", "--delay", "0", "--set", limit, *storage]

    def crawl(self, *arguments, **options):
        return self.mocra(*self.crawl_arguments(*arguments, **options))

    def module(self, site, steps, start="/", head=""):
        """Writes a module whose first step continues with `steps`. URL stands for the site's."""
        text = f'[[modules]]\nname = "test"\nstart = ["URL{start}"]\n{head}\n{step("first", steps)}'
        (self.folder / "module.toml").write_text(text.replace("URL", site.url))
        return ["--module", "module.toml"]

    def scrape(self, site, steps, *arguments, start="/", head="", **options):
        return self.crawl(*self.module(site, steps, start, head), *arguments, **options)

    def check(self, run, name, expected, warnings=(), code=0):
        found = (run.values(name), run.warnings, run.code)
        self.assertEqual(found, (sorted(expected), sorted(warnings), code), run.log)


def step(key, body):
    return f'\n[[modules.nodes]]\nkey = "{key}"\n{body}\n'


def edge(source, target):
    return f'\n[[modules.edges]]\nfrom = "{source}"\nto = "{target}"\n'


LIST = 'each = "css:li"\nfields = { text = "css:::text" }\n'
SESSION = "options = { session = true }"
