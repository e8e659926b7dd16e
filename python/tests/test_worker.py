import contextlib
import re
import socket
import sys
import threading
import tomllib
from pathlib import Path

import pytest
from mocra_crawler import CloseSpider, DownloadTimeoutError, Request, SitemapSpider, Spider
from mocra_crawler._frames import Channel
from mocra_crawler._loader import load
from mocra_crawler._runner import SpiderRunner
from mocra_crawler._session import serve
from mocra_crawler.errors import SpiderError

URL = "https://shop.example/"


class Shop(Spider):
    name = "shop"
    allowed_domains = ["shop.example", "127.0.0.1"]
    counts = {"pages": 0}

    async def start(self):
        async for request in super().start():
            yield request

    def parse(self, response):
        yield from ({"n": n} for n in range(int(response.body)))

    def count(self, response):
        self.counts["pages"] += 1

    def stop(self, response):
        yield Request(URL, meta=response.meta | {"cookiejar": 1, "dont_retry": True})
        raise CloseSpider

    def failed(self, failure):
        return {"is_timeout": failure.type is DownloadTimeoutError}


@contextlib.contextmanager
def worker(spider):
    """Takes an instance, or a class if the worker may need several."""

    def create(hello, output):
        return SpiderRunner(lambda: (spider() if isinstance(spider, type) else spider, "", []), hello, output)

    ours, theirs = socket.socketpair()
    arguments = (Channel(theirs.fileno(), theirs.fileno()), {"version": 1, "revision": 1}, create)
    thread = threading.Thread(target=serve, args=arguments)
    thread.start()
    with theirs:
        with ours:
            channel = Channel(ours.fileno(), ours.fileno())
            yield channel, channel.receive()
        thread.join()


def ask(channel, body=b"", **request):
    fields = {"status": 200, "headers": [], "body": body, "request": {"url": URL, **request}}
    channel.send({"type": "response", "id": 1, **fields})
    replies = [channel.receive()]
    while replies[-1]["type"] == "output":
        replies.append(channel.receive())
    return replies


def test_the_description():
    settings = {"DOWNLOAD_DELAY": 0.25, "DEPTH_LIMIT": 0, "COOKIES_ENABLED": False, "FEEDS": {}}
    with worker(Shop(start_urls=[URL + "a", URL + "b"], custom_settings=settings)) as (_, description):
        assert description["hosts"] == ["shop.example", "*.shop.example", "127.0.0.1"]
        assert description["seeds"] == [URL] and description["settings"] == ["politeness.delay_ms", "250"]
        assert not description["cookies"] and "FEEDS" in description["warnings"][0]
    with worker(Shop(custom_settings={"ITEM_PIPELINES": {"a.B": 1}})) as (_, refusal):
        assert refusal["type"] == "error" and "ITEM_PIPELINES" in refusal["message"]


def test_what_scrapy_accepts_is_described():
    class Ported(Shop):
        rules = ()

        def update_settings(self): ...

    spider = Ported("Tea.Shop", allowed_domains=["https://shop.example:8080/teas"])
    with worker(spider) as (_, description):
        assert description["name"] == "tea_shop" and description["hosts"][0] == "shop.example"
        assert description["headers"][1].startswith("text/html") and description["headers"][3] == "en"
        hooks, domain = description["warnings"]
        assert hooks.startswith("rules, update_settings: ") and domain.startswith("allowed_domains: https")
    with worker(Shop("茶")) as (_, one), worker(Shop("湯")) as (_, other):
        assert one["name"] != other["name"] and one["name"].isascii()


def test_an_exception_keeps_the_output_and_names_the_spider_s_line():
    class Broken(Shop):
        async def parse(self, response):
            yield "text"
            yield {"n": 1}

        async def count(self, response):
            yield {"n": 2}
            response.follow(None)

    with worker(Broken()) as (channel, _):
        for callback, item, error in (("parse", '{"n":1}', "TypeError"), ("count", '{"n":2}', "ValueError")):
            (reply,) = ask(channel, callback=callback)
            assert (reply["type"], reply["items"]) == ("error", [item]) and reply["message"].startswith(error)
        assert re.search(r"\(test_worker.py:\d+\)\n", reply["message"]) and "asyncio" not in reply["message"]


def test_a_sitemap_spider_calls_scrapy_s_hook():
    class Stores(SitemapSpider):
        name = "stores"

        def _parse_sitemap(self, response):
            return (one.replace(url=one.url + ".json") for one in super()._parse_sitemap(response))

    with worker(Stores()) as (channel, _):
        (reply,) = ask(channel, f"{URL}a".encode(), callback="parse_sitemap_file")
        assert [request["url"] for request in reply["requests"]] == [f"{URL}a.json"]


class Tabs(Shop):
    def parse(self, response):
        item = {"parts": []}
        for tab in "ab":
            yield Request(URL + tab, self.tab, meta={"item": dict(item, tab=tab)})

    def tab(self, response):
        response.meta["item"]["tab"] = None
        if response.body:
            response.meta["item"]["parts"].append(1)

    def late(self, response):
        item, reused = {}, {}
        for reused["n"] in range(2):
            yield Request(URL, cb_kwargs={"reused": reused})
        yield Request(URL, cb_kwargs={"item": item})
        item["name"] = "Assam"


def test_changes_that_a_copy_of_the_context_misses_are_reported():
    def warnings(reply):
        return [(warning["code"], warning["subject"]) for warning in reply.get("warnings", ())]

    with worker(Tabs()) as (channel, _):
        (reply,) = ask(channel)
        second = reply["requests"][1]
        assert warnings(reply) == warnings(ask(channel, **second)[0]) == []
        assert warnings(ask(channel, b"part", **second)[0]) == [("spider_late_change", "meta['item']")]
        assert warnings(ask(channel, callback="late")[0]) == [("spider_late_change", "cb_kwargs['item']")]


def test_seeds_come_in_batches():
    with worker(Shop(start_urls=[f"{URL}{n}" for n in range(2_500)])) as (channel, _):
        urls, reply = [], {"more": True, "type": "done"}
        while reply["type"] == "output" or reply["more"]:
            if reply["type"] == "done":
                channel.send({"type": "start", "id": 1, "first": not urls})
            reply = channel.receive()
            urls += [request["url"] for request in reply["requests"]]
        assert urls == [f"{URL}{n}" for n in range(2_500)] and reply["position"] == 2_500


def test_large_output_comes_in_chunks():
    with worker(Shop()) as (channel, _):
        replies = ask(channel, b"5000")
        assert len(replies) > 1
        assert [item for reply in replies for item in reply["items"]] == [
            f'{{"n":{n}}}' for n in range(5_000)
        ]


def test_errors_leave_the_worker_running():
    with worker(Shop()) as (channel, _):
        (reply,) = ask(channel, b"many")
        assert re.match(r"ValueError: .* \(test_worker.py:\d+\)\nTraceback", reply["message"])
        for name in ("gone", "__init__", "from_crawler", "name"):
            assert "does not have" in ask(channel, callback=name)[0]["message"]
        assert ask(channel, b"1")[0]["items"] == ['{"n":0}']


def test_a_change_of_self_is_reported_once():
    with worker(Shop()) as (channel, _):
        assert "warnings" not in ask(channel, b"1")[0]
        assert [warning["subject"] for warning in ask(channel, callback="count")[0]["warnings"]] == [
            "self.counts"
        ]
        assert "warnings" not in ask(channel, callback="count")[0]


def test_stopping_and_failures():
    with worker(Shop()) as (channel, _):
        (reply,) = ask(channel, callback="stop", depth=3)
        (request,) = reply["requests"]
        assert reply["stop"] and (request["session"], request["max_retries"]) == ("jar 1", 0)
        assert "depth" not in request["context"]
        failure = {"kind": "timeout_idle", "message": "", "request": {"url": URL, "errback": "failed"}}
        channel.send({"type": "failure", "id": 2, **failure})
        assert channel.receive()["items"] == ['{"is_timeout":true}']


def seeds(channel):
    channel.send({"type": "start", "id": 1, "first": True})
    return channel.receive()


def test_a_repeated_start_begins_with_the_first_seed():
    class Lazy(Shop):
        def __init__(self):
            self.start_urls = (URL + name for name in "ab")

    with worker(Lazy) as (channel, _):
        for _ in range(2):
            assert [request["url"] for request in seeds(channel)["requests"]] == [URL + "a", URL + "b"]
    with worker(Shop(start_urls=iter([URL]))) as (channel, _):
        seeds(channel)
        assert "can be read only once" in seeds(channel)["message"]


def test_a_bad_start_url_costs_only_itself():
    urls = [URL, "", "http://[", URL + "b"]
    with worker(Shop(start_urls=urls)) as (channel, _):
        assert [request["url"] for request in seeds(channel)["requests"]] == urls


def test_task_id_is_the_spider_s_own_outside_a_stream():
    with worker(Shop()) as (channel, _):
        (own,) = ask(channel, callback="stop", context='[{},{"task_id":7}]')[0]["requests"]
        (streamed,) = ask(channel, callback="stop", task_id="t", task_meta="{}")[0]["requests"]
        assert '"task_id":7' in own["context"] and "task_" not in streamed["context"]


def test_requests_name_the_statuses_that_their_callback_takes():
    for attributes, expected in [
        ({}, None),
        ({"handle_httpstatus_list": [404, 503]}, "503"),
        ({"custom_settings": {"HTTPERROR_ALLOW_ALL": True}}, "403 429 503"),
        ({"handle_httpstatus_list": [302]}, "302"),
    ]:
        with worker(Shop(start_urls=[URL], **attributes)) as (channel, _):
            assert seeds(channel)["requests"][0].get("statuses") == expected
            (reply,) = ask(channel, callback="stop", context='[{},{"handle_httpstatus_list":[429]}]')
            assert reply["requests"][0]["statuses"].removeprefix("302 ") == "429"


def test_closed_gets_the_reason_of_close_spider():
    reasons = []
    with worker(Shop(closed=reasons.append)) as (channel, _):
        ask(channel, callback="stop")
        channel.send({"type": "close", "reason": "shutdown"})
    assert reasons == ["cancelled"]


def test_no_size_limit_is_the_largest_one():
    with worker(Shop(custom_settings={"DOWNLOAD_MAXSIZE": 0})) as (_, description):
        assert description["settings"] == ["download_config.max_response_size", str(1 << 30)]


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "path", list(sys.path))
    before = set(sys.modules)

    def write(files):
        for name in set(sys.modules) - before:
            if str(tmp_path) in (getattr(sys.modules[name], "__file__", None) or ""):
                del sys.modules[name]
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).write_text(text)
        return tmp_path / next(iter(files))

    yield write
    write({"end": ""})


TWO = "from mocra_crawler import Spider\nclass A(Spider): name = 'a'\nclass B(A): name = 'b'\n"


def test_choosing_a_spider(project):
    # Its name is that of a module of the standard library.
    path = project({"json.py": TWO})
    assert load(path, "b")[0].__name__ == "B" and hasattr(sys.modules["json"], "loads")
    for name, message in ((None, "--spider-name"), ("c", "it has a, b")):
        with pytest.raises(SpiderError, match=message):
            load(path, name)


def test_the_digest_covers_the_spider_s_own_modules(project):
    files = {"shops/one.py": "from .base import A\nclass C(A): name = 'c'", "shops/__init__.py": ""}
    digests = [load(project(files | {"shops/base.py": TWO + end}), None)[1] for end in ("", "", "x = 1")]
    assert digests[0] == digests[1] != digests[2]


def test_the_version_is_mocra_s():
    root = Path(__file__).resolve().parents[2]
    version = tomllib.loads((root / "python/pyproject.toml").read_text())["project"]["version"]
    assert f'"{version}"' in (root / "Sources/Client/MocraHTTP/Release.swift").read_text()
