"""Repeated and continuous crawls."""

import csv
import functools
import gzip
import json
import os
import random
import shutil
import signal
import sqlite3
import subprocess
import threading
import time
from collections import Counter
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest
from harness import Config, Lab, Skip, toml, wait_until
from Recrawl.shop import OUTAGES, Copy, Item, Shop, keyed_module, read_items
from sharding import NATS, sharded, wait_balanced

pytestmark = pytest.mark.cluster

FAST = ["--allow-private", "--delay", "0", "--robots", "ignore", "--disk-reserve", "0", "--loops", "2"]
NO_RETRIES = ["--set", "crawler.request_max_retries=0", "--set", "politeness.adaptive=false"]
PYTHON_DOC = Path("/usr/share/doc/python3/html")


class Crawl:
    """A command that is run again and again, with one state directory."""

    def __init__(self, lab: Lab, *arguments: Any, module: Config | None = None, name: str = "state") -> None:
        self.lab, self.state, self.output = lab, lab.directory / name, lab.directory / f"{name}.jsonl"
        self.arguments = [*arguments, *FAST, *NO_RETRIES]
        self.summary: Config = {}
        if module:
            self.arguments += ["--module", self.state.with_suffix(".toml")]
            self.state.with_suffix(".toml").write_text(f"modules = {toml([module])}\n")

    def start(self, *more: Any, flag: str = "--state") -> subprocess.Popen[str]:
        command = [self.lab.binary, "crawl", *self.arguments, flag, self.state, "-o", self.output, *more]
        with open(self.state.with_suffix(".log"), "w") as log:
            process = subprocess.Popen(
                [*map(str, command), "--json"], stdout=subprocess.PIPE, stderr=log, text=True
            )
        self.lab.callback(process.wait)
        self.lab.callback(process.kill)
        return process

    def run(self, *more: Any, flag: str = "--state", code: int | None = 0) -> list[Item]:
        process = self.start(*more, flag=flag)
        text = process.communicate(timeout=900)[0]
        assert code in (None, process.returncode), f"exit code {process.returncode}: {self.log}"
        self.summary = json.loads(text) if text else {}
        return self.items

    def kill_after(self, shop: Shop, requests: int) -> None:
        process, end = self.start(), len(shop.log) + requests
        shop.on_request = lambda _: process.kill() if len(shop.log) >= end else None
        process.communicate(timeout=120)
        shop.on_request = lambda _: None

    @property
    def items(self) -> list[Item]:
        return read_items(self.output)

    @property
    def log(self) -> str:
        return self.state.with_suffix(".log").read_text()

    @property
    def warnings(self) -> set[str]:
        return {warning["code"] for warning in self.summary["warnings"]}


def changes(items: list[Item]) -> list[tuple[str, str]]:
    return sorted((item["change"], "/" + item["url"].split("/", 3)[3]) for item in items)


def test_only_changes_are_written(lab: Lab) -> None:
    shop = Shop(lab, 10)
    crawl = Crawl(lab, shop.seed, "--changes")
    assert Counter(item["change"] for item in crawl.run()) == {"new": 13}
    assert crawl.run() == [] and crawl.output.read_text() == ""
    counts = crawl.summary["changes"]
    assert counts["unchanged"] == 13 and 0 < counts["not_modified"] < 13, counts

    # Product 9 is no longer linked, but exists.
    shop.unlisted, ids = {9}, set()
    del shop.prices[8]
    # The second page of the list loses its link to the third.
    assert changes(crawl.run()) == [("changed", "/list/2"), ("removed", "/list/3"), ("removed", "/p/8")]
    for price in (1, 2, 1):
        shop.prices[9] = price
        [item] = crawl.run()
        assert (item["change"], item["url"]) == ("changed", shop.origin + "/p/9")
        ids.add(item["_mocra_id"])
    assert len(ids) == 3
    why = lab.mocra("why", shop.origin + "/p/9", "--state", crawl.state).stdout
    assert "last change: " in why, why

    assert len(crawl.run("--select", "price=css:b::text")) == 11 and "definition_changed" in crawl.warnings
    assert Counter(
        item["change"] for item in crawl.run("--select", "price=css:b::text", "--write-unchanged")
    ) == {"unchanged": 11}
    lab.mocra("verify", crawl.state)
    refusal = lab.mocra("crawl", shop.seed, *FAST, "--state", crawl.state, check=False)
    assert refusal.returncode == 2 and "history" in refusal.stderr
    assert Counter(item["change"] for item in crawl.run("--fresh")) == {"new": 10}


def test_outages_and_limits_remove_nothing(lab: Lab) -> None:
    shop = Shop(lab, 12)
    crawls = [Crawl(lab, shop.seed, "--changes"), Crawl(lab, module=keyed_module(shop), name="keyed")]
    for crawl in crawls:
        crawl.run()
        for shop.outage in OUTAGES if lab.options.full else ["404"]:
            for _ in range(2):
                assert not [item for item in crawl.run(code=None) if item["change"] == "removed"], shop.outage
        shop.outage = ""
        crawl.run()
        for limit in (["--depth", "0"], ["--depth", "0"], ["--max-pages", "1"], []):
            assert crawl.run(*limit, code=None) == [], limit

    shop.prices = {sku: shop.prices[sku] for sku in range(4)}
    assert changes(crawls[0].run()) == [("changed", "/list/1")] and "removals_withheld" in crawls[0].warnings
    assert Counter(item["change"] for item in crawls[0].run("--confirm-removals")) == {"removed": 10}


def test_keyed_items(lab: Lab) -> None:
    shop = Shop(lab, 13)
    crawl = Crawl(lab, module=keyed_module(shop))
    table = lab.directory / "table.csv"
    assert len(crawl.run("-o", table)) == 13
    assert [row["change"] for row in csv.DictReader(table.read_text().splitlines())] == ["new"] * 13

    # Every later product moves, and the last page disappears.
    del shop.prices[0]
    shop.prices[6] = 1
    [item] = crawl.run()
    assert (item["change"], item["price"], item["previous"]) == ("changed", 1, {"price": 106}), item
    shop.outage, shop.outage_prefix = "503", "/list/3"
    assert crawl.run(code=None) == [] and "removals_postponed" in crawl.warnings
    shop.outage = ""
    [item] = crawl.run()
    assert (item["change"], item["url"], item["price"]) == ("removed", shop.origin + "/p/0", 100), item
    assert crawl.summary["changes"]["not_modified"] > 0
    assert crawl.run("-o", table) == [] and len(table.read_text().splitlines()) <= 1
    shop.prices[0] = 100
    assert changes(crawl.run()) == [("new", "/p/0")]


def test_doubtful_readings_remove_nothing(lab: Lab) -> None:
    shop = Shop(lab, 17)
    keyed, site = Crawl(lab, module=keyed_module(shop), name="keyed"), Crawl(lab, shop.seed, "--changes")
    assert keyed.run() and site.run()
    shop.outage, shop.outage_prefix = "empty", "/list/1"
    for _ in range(2):
        assert keyed.run() == [] and "page_suspect" in keyed.warnings

    shop.outage, shop.outage_prefix = "404", "/"
    site.run("--exclude", "/p/", code=None)
    assert site.summary["changes"]["removed"] == 0 and "removals_withheld" in site.warnings


def test_a_pass_after_an_interrupted_one_repeats_its_changes(lab: Lab) -> None:
    shop = Shop(lab, 12)
    crawl = Crawl(lab, shop.seed, "--changes", "--concurrency", "1")
    crawl.run()
    shop.prices = dict.fromkeys(shop.prices, 1)
    process = crawl.start()

    def interrupt(path: str) -> None:
        if path == "/p/5":
            process.send_signal(signal.SIGINT)
            wait_until("the crawl to begin stopping", lambda: "stopping" in crawl.log.lower())

    shop.on_request = interrupt
    process.communicate(timeout=120)
    shop.on_request = lambda _: None
    assert 0 < len(crawl.items) < len(shop.pages())
    assert {item["url"] for item in crawl.run()} == shop.pages()


@pytest.mark.slow
def test_items_with_files(lab: Lab) -> None:
    shop, rules = Shop(lab, 5), [b""]
    shop.files = {f"/p/{sku}": ("application/zip", lambda: b"PK") for sku in shop.prices}
    shop.files["/robots.txt"] = ("text/plain", lambda: rules[0])
    module = keyed_module(shop)
    module["nodes"][0]["fields"]["manual"] = {"css": "a::attr(href)", "type": "file"}
    module["nodes"][0]["follow"] = [module["nodes"][0].pop("paginate")]
    crawl = Crawl(lab, module=module)
    assert len(crawl.run("--robots", "obey")) == 5
    rules[0] = b"User-agent: *\nDisallow: /list/2"
    for _ in range(2):
        assert crawl.run("--robots", "obey") == [] and "removals_postponed" in crawl.warnings
    assert [status for path, status, _ in shop.log if path == "/p/0"] == [200, 304, 304]
    del shop.prices[4]
    rules[0] = b""
    assert changes(crawl.run("--robots", "obey") + crawl.run("--robots", "obey")) == [("removed", "/p/4")]


def disturb(crawl: Crawl, shop: Shop, rng: random.Random, number: int) -> list[Item]:
    """Runs a pass with a kill or an outage. The output of a killed pass may be lost."""
    if number % 3 == 2:
        shop.outage, shop.outage_prefix = rng.choice(OUTAGES[:4]), rng.choice(["/", "/list/3"])
        # A list's page that is missing by itself is indistinguishable from a deleted one.
        if shop.outage == "404":
            shop.outage_prefix = "/"
        earlier = crawl.items
        items = crawl.run(code=None)
        shop.outage = ""
        # A pass without any success leaves the previous one's file whole, and has no change to tell.
        if "output_kept" in crawl.warnings:
            assert items == earlier
            assert [crawl.summary["changes"][kind] for kind in ("new", "changed", "removed")] == [0, 0, 0]
        return [item for item in items if not item["url"].endswith("/login")]
    crawl.kill_after(shop, rng.randint(2, 6))
    return crawl.run(flag="--resume" if number % 3 else "--state", code=None)


@pytest.mark.variants
def test_ten_passes_with_kills_and_outages(lab: Lab) -> None:
    for seed in range(5 if lab.options.full else 1):
        for is_keyed in (False, True):
            rng, shop, copy = random.Random(seed), Shop(lab, 30), Copy()
            name = f"state-{seed}-{is_keyed}"
            if is_keyed:
                crawl = Crawl(lab, module=keyed_module(shop), name=name)
            else:
                crawl = Crawl(lab, shop.seed, "--changes", "--content", "text", name=name)
            for number in range(10 if lab.options.full else 3):
                shop.edit(rng)
                copy.apply(disturb(crawl, shop, rng, number), shop.pages())
            for _ in range(2):
                copy.apply([item for item in crawl.run() if not item["url"].endswith("/login")], shop.pages())
            assert crawl.run() == []
            if is_keyed:
                assert copy.by_url("price") == shop.products(), seed
                continue
            texts = copy.by_url("text")
            assert set(texts) == shop.pages(), seed
            assert all(f"costs {price}." in texts[url] for url, price in shop.products().items()), seed


@pytest.mark.variants
def test_python_doc(lab: Lab) -> None:
    if not PYTHON_DOC.is_dir():
        raise Skip("python3-doc is not installed: run scripts/bootstrap --test")
    root = lab.directory / "html"
    part = "" if lab.options.full else "tutorial"
    shutil.copytree(PYTHON_DOC / part, root / part, ignore_dangling_symlinks=True)

    class Handler(SimpleHTTPRequestHandler):
        def log_message(self, *_: Any) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Handler, directory=root))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    lab.callback(server.shutdown)
    seed = f"http://127.0.0.1:{server.server_port}/tutorial/index.html"
    crawl = Crawl(lab, seed, "--changes", "--content", "markdown", *(["--include", part] if part else []))
    assert len(crawl.run()) > (15 if part else 500)

    edited = [f"/tutorial/{name}.html" for name in ("appetite", "classes", "errors", "modules", "stdlib")]
    deleted = ["/tutorial/venv.html", "/tutorial/whatnow.html"]
    # As after a rebuild, every page of the tutorial has a new date and footer.
    for path in (root / "tutorial").iterdir():
        text = path.read_text().replace("Last updated on", "Last updated today, not on")
        if f"/tutorial/{path.name}" in edited:
            text = text.replace(
                "</h1>", "</h1><p>This paragraph was added to the page after the first pass.</p>", 1
            )
        path.write_text(text)
        os.utime(path, (time.time() - 60,) * 2)
    for name in deleted:
        (root / name[1:]).unlink()
    expected = [("changed", name) for name in edited] + [("removed", name) for name in deleted]
    assert changes(crawl.run()) == expected, changes(crawl.items)
    assert crawl.run() == [] and crawl.summary["bytes"] < 5_000, crawl.summary


def test_sinks_and_saved_files(lab: Lab) -> None:
    shop, postgres = Shop(lab, 6), lab.postgres()
    shop.files["/manual.zip"] = ("application/zip", lambda: b"PK" * 500)
    database, directory = lab.directory / "items.sqlite", lab.directory
    crawl = Crawl(lab, shop.seed, shop.origin + "/manual.zip", "--changes", "--select", "price=css:b::text")
    crawl.arguments += ["--upsert", "-o", "postgres:items", "--output-secret", postgres.directory / "dsn"]
    other = Crawl(lab, "--upsert", "-o", database, module=keyed_module(shop), name="keyed")
    for number in range(3):
        crawl.run("--save", directory / "files", "--save-type", "zip", "-o", directory / f"{number}.warc.gz")
        other.run()
        shop.prices.pop(2, None)
        shop.prices[3] = 7
    prices = {item["url"]: int(item["price"]) for item in postgres.items() if item["price"]}
    assert prices == shop.products()
    with sqlite3.connect(database) as connection:
        rows = [json.loads(row) for (row,) in connection.execute("SELECT item FROM items")]
    assert sorted((row["url"], row["price"]) for row in rows) == sorted(shop.products().items())
    assert [status for path, status, _ in shop.log if path == "/manual.zip"] == [200, 304, 304]
    archive = gzip.decompress((directory / "2.warc.gz").read_bytes())
    assert archive.count(b"revisit/server-not-modified") == crawl.summary["changes"]["not_modified"] > 0
    archives = [f"--warc={directory}/{number}.warc.gz" for number in range(3)]
    replayed = lab.mocra("replay", *archives, "-o", "-").stdout.splitlines()
    assert {json.loads(line)["status"] for line in replayed} == {200, 404}


@pytest.mark.slow
def test_every(lab: Lab) -> None:
    shop = Shop(lab, 3)
    crawl = Crawl(lab, shop.seed, "--changes", "--every", "@every 1s")
    crawl.output = lab.directory / "pass-{time}.jsonl"
    process = crawl.start()
    wait_until("two passes", lambda: crawl.log.count("completed") >= 2)
    shop.prices[1] = 5

    def items() -> list[Item]:
        return [item for path in sorted(lab.directory.glob("pass-*")) for item in read_items(path)]

    wait_until("the changes", lambda: len(items()) >= 6)
    process.send_signal(signal.SIGTERM)
    process.wait(60)
    assert changes(items()[4:]) == [("changed", "/list/1"), ("changed", "/p/1")], crawl.log


def test_revisit(lab: Lab) -> None:
    shop, copies = Shop(lab, 9), [Copy(), Copy()]
    site = Crawl(lab, shop.seed, "--revisit", "1s..2s", "--select", "price=css:b::text")
    keyed = Crawl(lab, module=keyed_module(shop, revisit="1s..2s"), name="keyed")
    processes = [site.start(), keyed.start()]

    def is_current() -> bool:
        for crawl, copy in zip((site, keyed), copies, strict=True):
            copy.apply(crawl.items, [])
        prices = {url: int(price) for url, price in copies[0].by_url("price").items() if price}
        return prices == copies[1].by_url("price") == shop.products()

    wait_until("the first reading", is_current)
    processes[0].kill()
    processes[0].wait()
    processes[0] = site.start()
    shop.outage, start = "404", len(shop.log)
    wait_until("an outage of several rounds", lambda: len(shop.log) > start + 45)
    shop.outage = ""
    del shop.prices[0]
    shop.prices |= {4: 1, 20: 2}
    wait_until("the edits", is_current)
    why = lab.mocra("why", shop.origin + "/p/4", "--state", site.state).stdout
    assert "next visit: " in why, why
    for process, crawl in zip(processes, (site, keyed), strict=True):
        process.send_signal(signal.SIGTERM)
        assert process.wait(60) == 11, crawl.log
        Copy().apply(crawl.items, shop.pages())


@pytest.mark.slow
def test_revisit_intervals_follow_changes_and_sitemaps(lab: Lab) -> None:
    shop, dates = Shop(lab, 2), {0: "2020-01-01", 1: "2020-01-01"}
    shop.files["/hot"] = ("text/plain", lambda: os.urandom(8).hex().encode())

    def sitemap() -> bytes:
        rows = [
            f"<url><loc>{shop.origin}/p/{sku}</loc><lastmod>{date}</lastmod></url>"
            for sku, date in dates.items()
        ]
        return f"<urlset>{''.join(rows)}<!-- {len(shop.log)} --></urlset>".encode()

    shop.files["/sitemap.xml"] = ("application/xml", sitemap)
    crawl = Crawl(lab, shop.origin + "/hot", shop.origin + "/sitemap.xml", "--sitemap", "--revisit", "1s..1m")
    crawl.start()
    wait_until("the quiet page to back off", lambda: shop.requests("/p/0") >= 3, timeout=120)
    quiet = shop.requests("/p/1")
    shop.prices[0], dates[0] = 1, time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1))
    wait_until("the announced change", lambda: ("changed", "/p/0") in changes(crawl.items), timeout=120)
    assert shop.requests("/p/1") <= max(quiet, 3), shop.log
    assert shop.requests("/hot") > 2 * shop.requests("/p/1"), shop.log


@pytest.mark.slow
def test_revisit_says_when_it_is_behind(lab: Lab) -> None:
    shop = Shop(lab, 16)
    crawl = Crawl(lab, shop.seed, "--revisit", "1s..1s")
    crawl.start("--delay", "250")
    wait_until("the warning", lambda: "revisits_behind" in crawl.log)
    shop.prices[99] = 1
    wait_until("the new page", lambda: ("new", "/p/99") in changes(crawl.items))
    start = len(shop.log)
    paths = {url.removeprefix(shop.origin) for url in shop.pages()}
    wait_until("a visit of each page", lambda: {path for path, *_ in shop.log[start:]} >= paths)


def test_wrong_use(lab: Lab) -> None:
    url = Shop(lab, 1).seed
    for flags, text in [
        (["--revisit", "1d..1h"], "MIN..MAX"),
        (["--revisit", "1h"], "MIN..MAX"),
        (["--revisit", "99999999999999999d..1d"], "MIN..MAX"),
        (["--changes", "--no-state"], "--no-state"),
        (["--changes", "--check-links"], "--check-links"),
        (["--changes", "--select", "change=css:b"], "another name"),
        (["--changes", "--upsert"], "postgres"),
        (["--confirm-removals"], "--changes"),
        (["--revisit", "1h..1d", "--every", "@every 1h"], "never ends"),
    ]:
        state = [] if "--no-state" in flags else ["--state", lab.directory / "state"]
        done = lab.mocra("crawl", url, *flags, *state, check=False)
        assert done.returncode == 2 and text in done.stderr, (flags, done.stderr)
    crawl = Crawl(lab, module=keyed_module(Shop(lab, 1), item_key=["sku"]))
    crawl.run(code=2)
    assert "item_key" in crawl.log


def test_a_node_keeps_a_history_per_account(lab: Lab) -> None:
    shop = Shop(lab, 6)
    modules = [keyed_module(shop), keyed_module(shop, name="live", revisit="1s..1s")]
    node = lab.node("node", {"modules": modules}).start()

    def counts(**fields: Any) -> tuple[int, ...]:
        figures = node.wait_for_run(node.dispatch("shop", **fields))["figures"]["changes"]
        return tuple(figures[name] for name in ("new", "changed", "removed", "unchanged"))

    assert counts() == counts(account="other") == (6, 0, 0, 0)
    node.kill()
    lab.mocra("backup", "snapshot", "--data-dir", node.data, "--output", lab.directory / "node.tar.zst")
    shutil.rmtree(node.data)
    lab.mocra("restore", lab.directory / "node.tar.zst", "--data-dir", node.data)
    node.start()
    shop.prices = {0: 1}
    assert counts() == (0, 1, 0, 0)
    assert counts() == counts(seeds=[shop.seed], meta={"confirm_removals": "true"}) == (0, 0, 0, 1)
    assert counts(meta={"confirm_removals": "true"}) == (0, 0, 5, 1)
    run = node.dispatch("live")
    wait_until("a revisit", lambda: node.run(run)["figures"].get("changes", {}).get("unchanged"))
    assert node.metric("mocra_revisits_overdue") is not None


@pytest.mark.slow
def test_three_nodes_lose_one(lab: Lab) -> None:
    rng, postgres = random.Random(1), lab.postgres()
    shops = [Shop(lab, 16, f"127.0.3.{number}") for number in range(1, 7)]
    sinks = [postgres.sink(), postgres.sink("current") | {"upsert": True}]
    config = {"modules": [keyed_module(*shops)], "sinks": sinks, "politeness": {"delay_ms": 100}}
    cluster = lab.cluster(3, sharded(NATS(lab), 6, config, {"crawler": {"request_max_retries": 0}}))
    wait_balanced(cluster)
    node, lost = cluster.nodes[:2]
    seen: set[str] = set()

    def products() -> dict[str, int]:
        return {url: price for shop in shops for url, price in shop.products().items()}

    def run_pass(is_losing: bool = False) -> list[Item]:
        start, run = len(shops[0].log), node.dispatch("shop")
        if is_losing:
            wait_until("the pass to begin", lambda: len(shops[0].log) > start, interval=0.01)
            lost.wipe()
        node.wait_for_run(run, timeout=180)
        items = [item for item in postgres.items() if item["_mocra_id"] not in seen]
        seen.update(item["_mocra_id"] for item in items)
        Copy().apply(items, products())
        return items

    assert len(run_pass()) == 96
    for number in range(10 if lab.options.full else 2):
        for shop in shops:
            shop.edit(rng)
            shop.outage = rng.choice(OUTAGES) if number % 3 == 1 and rng.random() < 0.5 else ""
        run_pass(is_losing=number == (5 if lab.options.full else 0))
    for shop in shops:
        shop.outage = ""
    run_pass()
    run_pass()
    assert sorted((item["url"], item["price"]) for item in postgres.items("current")) == sorted(
        products().items()
    )
    assert run_pass() == []


@pytest.mark.slow
def test_a_continuous_run_on_three_nodes(lab: Lab) -> None:
    rng, postgres = random.Random(2), lab.postgres()
    shops = [Shop(lab, 9, f"127.0.3.{number}") for number in range(1, 5)]
    # Without a key, each product is identified by its own page.
    fields = {"url": {"value": "{{page.url}}"}, "price": {"css": "b::text", "type": "int"}}
    steps = [
        {"key": "list", "follow": ["css:a.next", {"css": ".row a", "to": "product"}]},
        {"key": "product", "fields": fields},
    ]
    module = keyed_module(*shops, revisit="2s..4s", nodes=steps)
    del module["item_key"]
    sinks = [postgres.sink(), postgres.sink("current") | {"upsert": True}]
    cluster = lab.cluster(3, sharded(NATS(lab), 4, {"modules": [module], "sinks": sinks}))
    wait_balanced(cluster)
    cluster.nodes[0].dispatch("shop")

    def products() -> dict[str, int]:
        return {url: price for shop in shops for url, price in shop.products().items()}

    def is_current() -> bool:
        return {item["url"]: item["price"] for item in postgres.items("current")} == products()

    wait_until("the first reading", is_current)
    cluster.nodes[1].wipe()
    for shop in shops:
        shop.edit(rng)
        shop.prices.pop(8, None)
    wait_until("the edits", is_current, timeout=120)
    Copy().apply(postgres.items(), products())


@pytest.mark.slow
def test_an_unsharded_module_warns_on_another_node(lab: Lab) -> None:
    cluster = lab.cluster(3, {"modules": [keyed_module(Shop(lab, 6))]})
    run = cluster.nodes[0].wait_for_run(cluster.nodes[0].dispatch("shop"))
    assert "warnings" not in run["figures"], run
    first = cluster.named(run["node"])
    first.stop()
    other = cluster.others(first)[0]
    figures = other.wait_for_run(other.dispatch("shop"))["figures"]
    assert [warning["code"] for warning in figures["warnings"]] == ["history_elsewhere"], figures
