"""A loopback site that a function answers, and `mocra crawl` on a declared module."""

import json
import os
import re
import subprocess
import tempfile
import threading
import unittest
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from harness import MOCRA


@dataclass
class Reply:
    body: str | bytes = ""
    status: int = 200
    headers: dict = field(default_factory=dict)
    kind: str = "text/html; charset=utf-8"


def page(body, title="Page", encoding="utf-8", **headers):
    text = f"<!doctype html><title>{title}</title><body>{body}"
    return Reply(text.encode(encoding), kind=f"text/html; charset={encoding}", headers=headers)


def data(value, **headers):
    return Reply(json.dumps(value), kind="application/json", headers=headers)


def redirect(target, status=302, cookie=None):
    cookies = {"Set-Cookie": f"{cookie}; Path=/"} if cookie else {}
    return Reply(status=status, headers={"Location": target, **cookies})


def rows(values):
    return "<ul>" + "".join(f"<li>{value}</li>" for value in values) + "</ul>"


class Request:
    def __init__(self, handler):
        self.method, self.target, self.headers = handler.command, handler.path, handler.headers
        self.path, self.raw_query = urlsplit(handler.path)[2:4]
        self.body = handler.rfile.read(int(handler.headers.get("Content-Length", 0)))
        self.cookies = dict(re.findall(r"(\w+)=([^;]*)", handler.headers.get("Cookie", "")))
        self.query, self.form = dict(parse_qsl(self.raw_query)), self.fields("utf-8")

    def fields(self, encoding):
        return dict(parse_qsl(self.body.decode("latin-1"), keep_blank_values=True, encoding=encoding))


class Site:
    """`answer(request)` returns a Reply, or None for 404. `seen` has every request but robots.txt."""

    def __init__(self, answer, robots=None):
        self.seen = seen = []

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def serve(self):
                request = Request(self)
                if request.path == "/robots.txt":
                    reply = robots and Reply(robots, kind="text/plain")
                else:
                    seen.append(request)
                    reply = answer(request)
                reply = reply or Reply("Not found", 404)
                body = reply.body if isinstance(reply.body, bytes) else reply.body.encode()
                self.send_response(reply.status)
                for name, value in {"Content-Type": reply.kind, **reply.headers}.items():
                    self.send_header(name, value)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            do_GET = do_POST = serve

            def log_message(self, *arguments):
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.handle_error = lambda *arguments: None  # A killed crawl resets its connections.
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()

    def close(self):
        self.server.shutdown()
        self.server.server_close()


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
        return sorted(set(re.findall(r"(?m)^warning +(\w+)", self.log)))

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
