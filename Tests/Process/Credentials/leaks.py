"""A secret that the user supplies reaches its site, and no output, log, reply, process list or other host."""

import base64
import gzip
import io
import os
import subprocess
from pathlib import Path

import pyarrow.parquet
import pytest
from Commands.support import FAST, Reply, redirect, sites, wait_until, write
from harness import toml
from Jobs.support import Fleet
from Python.support import ENVIRONMENT
from warcio.archiveiterator import ArchiveIterator

# All secrets begin with this, and end with the way in which they are supplied.
PLANTED = "hush0"
BASIC = base64.b64encode(f"ann:{PLANTED}basic".encode()).decode()
LOGIN = "<form method=post action=/login><input name=user><input type=password name=password></form>"


class Scene:
    """A members' site that links and redirects to another host, and has pages that fail."""

    def __init__(self, lab):
        self.lab, self.received, self.public, self.process = lab, "", {}, None
        self.other = lab.serve(self.respond_elsewhere, "127.0.9.2").base_url
        self.url = lab.serve(self.respond, "127.0.9.1").base_url
        (lab.directory / "secrets").mkdir()
        for name in ("header", "custom", "password", "body"):
            write(lab, f"secrets/{name}", PLANTED + name)

    def respond_elsewhere(self, request):
        self.keep("the other host", f"{request.path} {request.headers} {request.body}")
        return sites.article("elsewhere")

    def respond(self, request):
        self.received += f"{request.headers} {request.body}"
        if self.process:
            self.keep("the process list", command_lines(self.process.pid))
        if request.path == "/login" and request.method == "GET":
            return Reply(f"<title>Log in</title>{LOGIN}")
        if request.path == "/login":
            return Reply(status=303, headers={"Location": "/", "Set-Cookie": f"sid={PLANTED}session; Path=/"})
        if request.path == "/out":
            return redirect(self.other + "/target")
        if request.path in ("/broken", "/robots.txt"):
            return Reply(status=503 if request.path == "/broken" else 404)
        more = "".join(
            f'<a href="{url}">link</a>' for url in ("/out", "/broken", "/a", "/b", "/c", self.other)
        )
        page = sites.article("members", more=more + f'<img src="{self.other}/a.gif">')
        page.headers["Set-Cookie"] = f"renewed={PLANTED}renewed; Path=/"
        return page

    def keep(self, place, text):
        self.public[place] = self.public.get(place, "") + str(text)

    def mocra(self, *arguments, code=0):
        command = [self.lab.binary, *map(str, arguments)]
        environment = os.environ | ENVIRONMENT | {"SITE_TOKEN": PLANTED + "variable"}
        with subprocess.Popen(
            command, cwd=self.lab.directory, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        ) as self.process:
            said = self.process.communicate(timeout=240)[0].decode()
        assert self.process.returncode == code, said
        self.process = None
        self.keep(f"mocra {arguments[0]}", said)

    def keep_files(self, folder, pattern="*"):
        files = [path for path in folder.rglob(pattern) if path.is_file()]
        assert files, folder
        for path in files:
            content = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
            if path.suffix == ".zst":
                content = subprocess.check_output(["zstd", "-d", "-c", path])
            self.keep(
                path.name,
                pyarrow.parquet.read_table(path).to_pylist() if path.suffix == ".parquet" else content,
            )
            if path.name.endswith(".warc.gz"):
                records = ArchiveIterator(io.BytesIO(content), check_digests="raise")
                assert sum(len(record.content_stream().read()) for record in records)

    def module(self):
        step = {"key": "page", "follow": ["css:a"], "fields": {"title": {"css": "h1::text"}}}
        search = {"url": self.url + "/search", "json": {"client": "{{secret.body}}"}}
        count = {"url": self.url + "/count", "json": {"client": "{{env.SITE_TOKEN}}"}}
        return {
            "name": "members",
            "start": [self.url + "/"],
            "options": {"hosts": ["127.0.9.2"]},
            "headers": {
                "Authorization": "{{secret.header}}",
                "X-Bypass": "{{secret.custom}}",
                "X-Token": "{{env.SITE_TOKEN}}",
            },
            "login": {
                "url": self.url + "/login",
                "values": {"user": "ann", "password": "{{secret.password}}"},
            },
            "nodes": [step, {"key": "search", "request": search}, {"key": "count", "request": count}],
            "edges": [{"from": "page", "to": "search"}, {"from": "page", "to": "count"}],
        }

    def check(self, *ways):
        for way in ways:
            assert (BASIC if way == "basic" else PLANTED + way) in self.received, way
        assert "the other host" in self.public
        for place, text in self.public.items():
            at = max(text.find(PLANTED), text.find(BASIC))
            assert at < 0, f"{place}: {text[max(0, at - 200) : at + 60]}"


def command_lines(process):
    """Those of a process and of its children."""
    children = " ".join(path.read_text() for path in Path(f"/proc/{process}/task").glob("*/children"))
    return [Path(f"/proc/{each}/cmdline").read_bytes() for each in [process, *children.split()]]


def supplied(lab):
    write(lab, "cookies.txt", f"127.0.9.1\tFALSE\t/\tFALSE\t0\tsaved\t{PLANTED}file\n")
    return (
        *("-H", f"X-Api-Key: {PLANTED}key", f"--header=X-Bypass: {PLANTED}custom"),
        *("--cookie", f"sid={PLANTED}cookie", "--cookie-file", "cookies.txt"),
    )


SPIDER = """
from mocra_crawler import FormRequest, Request, Spider

class Members(Spider):
    name = "members"

    def start_requests(self):
        yield Request(self.url, cookies={"own": self.cookie})

    def parse(self, response):
        yield {"url": response.url}
        yield FormRequest(self.url + "/login", formdata={"password": self.password})
        yield from response.follow_all(css="a")
"""


@pytest.mark.parametrize("source", ["flags", "module", "spider"])
def test_a_command_keeps_its_secrets(lab, source):
    scene = Scene(lab)
    if source == "flags":
        flags = (scene.url, *supplied(lab), "-H", f"Authorization: Basic {BASIC}", "--one-hop", "--assets")
        flags += ("--markdown-dir", "out/pages", "--save", "out/files", "--save-type", "html")
        ways = ("key", "custom", "cookie", "file", "basic", "renewed")
    elif source == "module":
        flags = ("--module", write(lab, "module.toml", f"modules = [{toml(scene.module())}]\n"))
        ways = ("header", "custom", "variable", "password", "body", "session")
    else:
        flags = ("--spider", write(lab, "members.py", SPIDER), "-a", f"url={scene.url}")
        flags += ("-a", f"cookie={PLANTED}cookie", "-a", f"password={PLANTED}password")
        flags += ("-s", f'DEFAULT_REQUEST_HEADERS={{"X-Bypass": "{PLANTED}custom"}}')
        ways = ("cookie", "password", "custom", "session")
    outputs = [f"-o=out/pages.{ending}" for ending in ("jsonl", "csv", "parquet", "sqlite", "warc.gz")]
    (lab.directory / "out").mkdir()
    retries = ("--set", "crawler.request_max_retries=0")
    scene.mocra("crawl", *flags, *outputs, *FAST, *retries, "--state", "state", "--json", code=3)
    for command in (("log",), ("domains",), ("dlq", "ls"), ("dlq", "export"), ("why", scene.url + "/broken")):
        scene.mocra(*command, "--state", "state")
    scene.mocra("replay", "--warc", "out/pages.warc.gz", "-o", "out/replayed.jsonl")
    scene.keep_files(lab.directory / "out")
    scene.check(*ways)


def test_an_anonymous_archive_keeps_its_cookies(lab):
    scene = Scene(lab)
    scene.mocra("crawl", scene.url, "--cookies", "--exclude", "broken", "-o", "pages.warc.gz", *FAST)
    text = gzip.decompress((lab.directory / "pages.warc.gz").read_bytes()).decode()
    assert f"\nSet-Cookie: renewed={PLANTED}renewed" in text and f"\nCookie: renewed={PLANTED}renewed" in text


def test_a_node_keeps_its_secrets(lab, monkeypatch):
    scene = Scene(lab)
    monkeypatch.setenv("SITE_TOKEN", PLANTED + "variable")
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(lab.directory / "secrets"))
    collector = lab.serve(
        lambda request: scene.keep("traces", request.body) or Reply(type=None), keep_alive=False
    )
    config = {
        "modules": [scene.module()],
        "logger": {"level": "trace"},
        "crawler": {"request_max_retries": 0},
        "telemetry": {"otlp_endpoint": collector.base_url, "sample_ratio": 1},
        "api": {"scrape": True},
    }
    fleet = Fleet(lab, config)
    node = fleet.nodes[0]
    runs = [node.dispatch("members")]
    runs.append(
        fleet.submit(scene.url, *supplied(lab), "--one-hop", "--delay", "0", "--detach").stdout.strip()
    )
    for run in runs:
        node.wait_for_run(run)
    headers = {"X-Caller": PLANTED + "caller"}
    for url in (scene.url, scene.url + "/out"):
        scene.keep("scrape", node.post("/v2/scrape", {"url": url, "headers": headers}))
    job = node.post(
        "/v2/crawl", {"url": scene.url, "headers": headers, "scrapeOptions": {"headers": headers}, "limit": 3}
    )
    wait_until("the crawl", lambda: node.get(f"/v2/crawl/{job['id']}")["status"] == "completed")
    paths = [path for path, methods in node.get("/openapi.json")["paths"].items() if "get" in methods]
    letters = [letter["id"] for letter in node.pages("/dlq/messages", "messages")]
    for path in paths:
        for name in ("{account}", "{platform}"):
            path = path.replace(name, "default")
        for key in [*runs, job["id"], *letters] if "{id}" in path else [""]:
            filled = path.replace("{id}", str(key)).replace("{module}", "members")
            if "{" not in filled and "events" not in filled:
                scene.keep(f"GET {filled}", node.request("GET", filled).body)
    node.cli("diagnostics", "export", lab.directory / "diagnostics.tar.zst", "--config", node.write_config())
    node.stop()
    scene.keep("the log", node.log)
    scene.keep_files(lab.directory, "diagnostics.tar.zst")
    scene.keep_files(node.data, "items*.jsonl")
    assert "traces" in scene.public
    scene.check("header", "variable", "password", "body", "key", "cookie", "file", "caller")
