"""Unchanged Scrapy projects.

--python names an interpreter with the version of Scrapy to test, and msgpack.
"""

import gzip
import itertools
import json
import random
import shutil
import subprocess
import textwrap
import threading
import time
from pathlib import Path

import pytest
from Python.support import (
    Reply,
    data,
    environment,
    mocra,
    page,
    parsed,
    redirect,
    site,
    start,
    wait_until,
)

pytestmark = pytest.mark.python

KILLS = 30
FLAGS = ["--allow-private", "--disk-reserve", "0", "--loops", "1"]


def shop(lab, lists=2, before=lambda: None):
    """Copies the project, and serves lists of five teas. Tea 1 is sold out, and tea 2 is busy at first."""
    shutil.copytree(Path(__file__).with_name("project"), lab.directory, dirs_exist_ok=True)

    def answer(request):
        before()
        kind, _, name = request.path[1:].partition("/")
        if request.headers["X-Token"] is None or request.headers["User-Agent"] != "teashop/1":
            return Reply(status=400)
        if kind == "list":
            links = [f"/tea/{n}" for n in range(5 * int(name), 5 * int(name) + 5)]
            links += ["/tea/0", "/tea/gone", "/tea/free", "/logout", f"{elsewhere}/list/9"]
            links += [f"/list/{int(name) + 1}"] * (int(name) + 1 < lists)
            return page("".join(f"<a href={link}></a>" for link in links))
        if kind == "stock":
            return data({"count": 0 if json.loads(request.body)["name"] == "Tea 1" else 7})
        if kind != "tea" or name == "gone":
            return feed(request.path, server.url)
        if name == "3" and not request.query:
            return redirect("/tea/3?moved=1")
        if name == "2" and not request.raw_query:
            return page("busy")
        text = f"<h1>Tee {name}</h1><p class=price>{name}.5</p><li>grün</li>".encode("cp1252")
        return Reply(gzip.compress(text), "text/html; charset=cp1252", headers={"Content-Encoding": "gzip"})

    server = site(lab, answer)
    elsewhere = server.url.replace("127.0.0.1", "localhost")
    return server


def feed(path, url):
    listed = "".join(f"<url><loc>{url}{one}</loc></url>" for one in ("/tea/4", "/list/0"))
    return {
        "/teas.xml": Reply('<teas><tea name="Assam"/><tea name="Sencha"/></teas>', type="text/xml"),
        "/teas.csv": Reply("name\nAssam\nSencha\n", type="text/csv"),
        "/sitemap.xml.gz": Reply(
            gzip.compress(f"<urlset>{listed}</urlset>".encode()), type="application/gzip"
        ),
    }.get(path)


def teas(count):
    return [
        {
            "name": f"Tea {n}",
            "price": f"€{(n + 0.5) * 1.2:.2f}",
            "tags": ["grün"],
            "stock": 7,
            "source": "stock",
        }
        for n in range(count)
        if n != 1
    ] + [{"name": "status 404", "source": "tea/gone"}, {"name": "unpriced"}]


def ordered(items):
    return sorted(items, key=lambda item: item["name"])


def run(lab, spider, *arguments, code=0):
    return mocra(
        lab, "crawl", "--spider", spider, "--python", lab.options.python, *FLAGS, *arguments, code=code
    )


def take(lab, name):
    text = (lab.directory / name).read_text()
    (lab.directory / name).unlink()
    return text


def both_engines(lab, server, name):
    """Returns mocra's log and its items, which must be Scrapy's, as must its requests and its other files."""

    def result():
        for one in server.seen:
            # After a redirect, mocra keeps the Referer, as a browser does.
            if "moved" in one.query:
                del one.headers["Referer"]
        fields = ("X-Token", "Referer", "Accept", "Accept-Language", "Content-Type")
        requests = sorted(
            (one.target, one.body, [str(one.headers[n]) for n in fields]) for one in server.seen
        )
        server.seen.clear()
        items = ordered(parsed(take(lab, f"{name}.jsonl")))
        calls = [sorted(take(lab, file).splitlines()) for file in ("calls.txt", "archive.txt")]
        return items, requests, *calls, take(lab, "report.txt")

    command = [lab.options.python, "-m", "scrapy", "crawl", name, "-a", f"site={server.url}"]
    subprocess.run(command, cwd=lab.directory, env=environment(), capture_output=True, check=True)
    theirs = result()
    log = run(lab, name, "-a", f"site={server.url}").log
    for own, other in zip(result(), theirs, strict=True):
        differences = [(one, two) for one, two in itertools.zip_longest(own, other) if one != two]
        assert not differences, (differences[0], log)
    return log, theirs[0]


def test_a_project_under_both_engines(lab):
    log, items = both_engines(lab, shop(lab), "teashop")
    assert items == ordered(teas(10)), items
    assert "'stock': 0" in log, "the log lacks the item that an async pipeline has dropped"
    assert "less polite than the defaults: --delay 0\n" in log and log.count("mocra: warning") == 1, log


@pytest.mark.slow
def test_feed_and_sitemap_spiders(lab):
    server = shop(lab)
    for name in ("xml", "csv"):
        assert [item["name"] for item in both_engines(lab, server, name)[1]] == ["Assam", "Sencha"]
    assert both_engines(lab, server, "Site.Map")[1] == [{"name": "Tea 4", "depth": 1, "source": "tea/4"}]


@pytest.mark.slow
def test_feeds_are_appended_to_unless_an_output_is_named(lab):
    arguments = ["teashop/spiders/feeds.py", "--spider-name", "csv", "-a", f"site={shop(lab).url}"]
    for _ in range(2):
        run(lab, *arguments)
    assert len(run(lab, *arguments, "-o", "-").items) == 2
    assert len(parsed(take(lab, "csv.jsonl"))) == 4
    feeds = {"a.json": {"format": "json", "overwrite": True}, "b.csv": {"format": "csv"}}
    feeds["c.xml"] = {"format": "xml"}
    log = run(lab, *arguments, "-s", f"FEEDS={json.dumps(feeds)}", "-s", "FEED_EXPORT_FIELDS=name").log
    assert [item["name"] for item in json.loads((lab.directory / "a.json").read_text())] == [
        "Assam",
        "Sencha",
    ]
    assert "breaks its JSON" in run(lab, *arguments, "-s", 'FEEDS={"a.json": {"format": "json"}}').log
    assert "Sencha" in (table := take(lab, "b.csv")) and "source" not in table, log
    assert "<name>Assam</name>" in take(lab, "c.xml")


@pytest.mark.slow
def test_every_item_once_through_kills(lab):
    # Each round gets a few responses, so that the crawl cannot end before the last kill.
    permits, chance, is_calm = threading.Semaphore(0), random.Random(86), threading.Event()

    def before():
        while not (is_calm.is_set() or permits.acquire(timeout=0.05)):
            pass

    server = shop(lab, lists=60, before=before)
    lab.callback(is_calm.set)
    command = ["teashop", "-a", f"site={server.url}", "--resume", "state", "--concurrency", 4]
    for _ in range(KILLS):
        seen = len(server.seen)
        process = start(lab, "crawl", "--spider", *command, "--python", lab.options.python, *FLAGS, "--quiet")
        permits.release(18)
        wait_until("progress", lambda seen=seen: len(server.seen) >= seen + 12, interval=0.01, timeout=120)
        time.sleep(chance.uniform(0, 0.1))
        assert process.poll() is None, process.communicate()
        process.kill()
        process.wait()
    before_end = len((lab.directory / "teashop.jsonl").read_text().splitlines())
    is_calm.set()
    last = run(lab, *command)
    items = parsed(take(lab, "teashop.jsonl"))
    assert ordered(items) == ordered(teas(300)) and 0 < before_end < len(items), (before_end, len(items))
    archived = {line for path in lab.directory.glob("archive.txt*") for line in path.read_text().splitlines()}
    assert archived == {item["name"] for item in items}, "a pipeline's file has lost items"
    assert "spider_pipelines_restarted" in last.warnings, last.log


def lone_spider(lab, url, body, head=""):
    text = f"import os, scrapy\n{head}\nclass Lone(scrapy.Spider):\n    name = 'lone'\n"
    text += f"    start_urls = ['{url}/0']\n" + textwrap.indent(textwrap.dedent(body), "    ")
    (lab.directory / "lone.py").write_text(text)
    return "lone.py"


@pytest.mark.slow
def test_a_failing_pipeline_costs_one_item_until_it_is_fixed(lab):
    head = """
class Check:
    seen = set()
    def process_item(self, item, spider):
        if item["n"] in self.seen:
            raise scrapy.exceptions.DropItem("seen")
        self.seen.add(item["n"])
        return item if os.path.exists("fixed") else {"n": item["n"] + 0 // (item["n"] - 1)}
    def close_spider(self, spider):
        assert not os.path.exists("fixed"), "cannot flush"
"""
    body = """
custom_settings = {"ITEM_PIPELINES": {Check: 1}}
def parse(self, response):
    yield from ({"n": n} for n in range(3))
"""
    spider = lone_spider(lab, site(lab, lambda request: page("")).url, body, head)
    log = run(lab, spider, "--delay", 0, "-o", "items.jsonl", code=3).log
    assert parsed((lab.directory / "items.jsonl").read_text()) == [{"n": 0}, {"n": 2}]
    assert "ZeroDivisionError" in log and "(lone.py:9)" in log, log
    (lab.directory / "fixed").touch()
    mocra(lab, "dlq", "requeue", "--all")
    last = mocra(lab, "crawl", "--resume", ".mocra/lone", code=4)
    assert parsed(take(lab, "items.jsonl")) == [{"n": 0}, {"n": 2}, {"n": 1}]
    assert "spider_not_closed" in last.warnings and "cannot flush" in last.log, last.log


@pytest.mark.slow
def test_drops_on_a_repeated_page_are_counted(lab):
    head = """
class Stored:
    def process_item(self, item, spider):
        if os.path.exists(name := f"seen-{item['n']}"):
            raise scrapy.exceptions.DropItem("seen")
        if item["n"] == 3 and not os.path.exists("crashed"):
            os.mkdir("crashed")
            os._exit(1)
        os.mkdir(name)
        return item
"""
    body = """
custom_settings = {"ITEM_PIPELINES": {Stored: 1}}
def parse(self, response):
    yield from ({"n": n} for n in range(5))
"""
    done = run(lab, lone_spider(lab, site(lab, lambda request: page("")).url, body, head), "--delay", 0)
    assert done.items == [{"n": 3}, {"n": 4}] and "spider_items_dropped" in done.warnings, done.log


@pytest.mark.slow
def test_a_pipeline_s_files_are_flushed_after_each_page(lab):
    head = """
import csv
class Table:
    def open_spider(self, spider):
        self.writer = csv.writer(open("table.csv", "w"))
    def process_item(self, item, spider):
        self.writer.writerow(item.values())
        return item
"""
    body = """
custom_settings = {"ITEM_PIPELINES": {Table: 1}}
def parse(self, response):
    yield {"size": os.path.getsize("table.csv")}
    yield response.follow("/1")
"""
    done = run(lab, lone_spider(lab, site(lab, lambda request: page("")).url, body, head), "--delay", 0)
    assert done.items == [{"size": 0}, {"size": 3}], done.items


@pytest.mark.slow
def test_pipelines_may_return_none_or_add_any_value(lab):
    head = """
class Id:
    def __str__(self):
        return "id-1"
class Store:
    def process_item(self, item, spider):
        return item | {"_id": Id()} if item else None
"""
    body = """
custom_settings = {"ITEM_PIPELINES": {Store: 1}}
def parse(self, response):
    yield {}
    yield {"text": ["é".encode()], "raw": bytes([255])}
"""
    done = run(lab, lone_spider(lab, site(lab, lambda request: page("")).url, body, head), "--delay", 0)
    assert done.items == [{"text": ["é"], "raw": "/w==", "_id": "id-1"}], done.items
    assert "spider_item_not_returned" in done.warnings and "spider_field_as_text" in done.warnings, done.log


@pytest.mark.slow
def test_ignored_settings_and_headers_are_named(lab):
    body = """
custom_settings = {"USER_AGENT": None, "FEEDS": {"a.jl": {"format": "jl", "encoding": "latin-1"}}}
def parse(self, response):
    yield {"n": 1}
    yield response.follow("/1", headers={"Accept-Language": None})
"""
    names = ["FEED_EXPORT_INDENT", "RANDOMIZE_DOWNLOAD_DELAY", "COOKIES_DEBUG", "DUPEFILTER_DEBUG"]
    settings = [f"{name}=1" for name in names] + ["FEED_EXPORT_ENCODING=utf-8-sig"]
    spider = lone_spider(lab, site(lab, lambda request: page("")).url, body)
    done = run(
        lab, spider, "--delay", 0, "--spider-workers", 2, *(part for one in settings for part in ("-s", one))
    )
    for text in [*names, "FEED_EXPORT_ENCODING", "no effect: encoding", "User-Agent to None"]:
        assert text in done.log, (text, done.log)
    assert "spider_header_sent" in done.warnings, done.log


@pytest.mark.slow
def test_mocra_s_defaults_apply_unless_the_spider_has_settings(lab):
    server = site(lab, lambda request: page(""), robots="User-agent: *\nDisallow: /1\n")
    body = "def parse(self, response):\n    yield {'url': response.url}\n    yield response.follow('/1')\n"
    spider = lone_spider(lab, server.url, body)
    assert "blocked" in mocra(lab, "crawl", "--spider", spider, "--python", lab.options.python, code=1).log
    polite = run(lab, spider, "--delay", 0)
    assert len(polite.items) == 1 and "less polite" not in polite.log, polite.log
    assert server.seen[0].headers["User-Agent"].startswith("mocra/")
    rude = run(lab, spider, "--delay", 0, "-s", "ROBOTSTXT_OBEY=False", "-s", "HTTPCACHE_ENABLED=True")
    assert len(rude.items) == 2 and "defaults: --robots ignore\n" in rude.log, rude.log
    assert "no effect in mocra: HTTPCACHE_ENABLED\n" in rude.log, rude.log


@pytest.mark.slow
def test_failures_redirects_and_the_engine(lab):
    def answer(request):
        away = server.url.replace("127.0.0.1", "localhost")
        replies = {"/moved": redirect("/0"), "/away": redirect(f"{away}/1"), "/busy": Reply(status=503)}
        return replies.get(request.path) or page(request.headers["User-Agent"])

    head = """
class Agent:
    def process_request(self, request, spider):
        request.headers["User-Agent"] = "own/1"
    def process_exception(self, request, exception, spider):
        return scrapy.http.TextResponse(request.url, status=299, body=type(exception).__name__.encode())
"""
    body = """
allowed_domains = ["127.0.0.1"]
custom_settings = {"DOWNLOADER_MIDDLEWARES": {Agent: 1}, "RETRY_ENABLED": False, "ROBOTSTXT_OBEY": False}
def parse(self, response):
    yield response.follow("/moved", self.item, meta={"handle_httpstatus_list": [302]})
    yield from response.follow_all(["/away", "/busy"], self.item)
    yield response.follow("/slow", self.item, meta={"download_timeout": 0.2})
    self.crawler.engine.crawl(response.follow("/late", self.item))
@staticmethod
def item(response):
    yield {"name": response.url.rpartition("/")[2], "status": response.status, "text": response.text[-12:]}
"""
    is_over = threading.Event()
    lab.callback(is_over.set)
    server = site(
        lab, lambda request: is_over.wait() and None if request.path == "/slow" else answer(request)
    )
    done = run(lab, lone_spider(lab, server.url, body, head), "--delay", 0, code=3)
    late, moved, slow = ordered(done.items)
    assert late["text"].endswith(">own/1") and moved["status"] == 302, done.items
    assert (slow["status"], slow["text"]) == (299, "TimeoutError"), slow
    assert "status 503" in mocra(lab, "dlq").output


@pytest.mark.slow
def test_what_cannot_work_is_named_before_the_first_request(lab):
    server = site(lab, lambda request: page(""))
    for body, arguments, message in [
        ("", ["-s", 'DOWNLOAD_HANDLERS={"https": "browser.Handler"}'], "has browser.Handler"),
        ("", ["-s", 'ITEM_PIPELINES={"collections.Counter": 1}', "--spider-workers", 2], "its own Counter"),
        ("", ["-s", "MOCRA_RESUME=yes"], "accepted: replay, continue or stop"),
    ]:
        log = run(lab, lone_spider(lab, server.url, body), *arguments, code=2).log
        assert message in log and not server.seen, log
    body = "def parse(self, response):\n    yield {'n': 1}\n    self.crawler.engine.pause()\n"
    done = run(lab, lone_spider(lab, server.url, body), "--delay", 0, code=3)
    assert done.log.startswith("mocra: warning: lone.py uses crawler.engine.pause"), done.log
    assert done.items == [{"n": 1}]
    shop(lab)
    assert "it has Site.Map, csv, teashop, xml" in run(lab, "tea", code=2).log
    assert "choose one with --spider-name" in run(lab, ".", code=2).log
