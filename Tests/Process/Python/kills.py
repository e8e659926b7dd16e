"""Spiders through kills, on one machine and in a sharded run."""

import contextlib
import json
import os
import random
import signal
import time

import pytest
from Python.support import (
    ENVIRONMENT,
    FLAGS,
    children,
    is_running,
    numbers,
    parsed,
    start,
    tree,
    wait_until,
    write_spider,
)
from sharding import NATS, sharded, wait_balanced
from web import Web

pytestmark = [pytest.mark.slow, pytest.mark.python]

KILLS = 30
SEEDS, PAGES = 1_200, 2_401


def kill_a_worker(process, chance):
    """Returns whether there was one. A child of mocra keeps its id until mocra has noticed its end."""
    workers = [pid for pid in children(process) if is_running(pid)]
    with contextlib.suppress(ProcessLookupError, IndexError):
        os.kill(chance.choice(workers), signal.SIGKILL)
        return True
    return False


def test_every_item_once_through_kills_of_mocra_and_of_workers(lab):
    server, chance, output = tree(lab, PAGES), random.Random(68), lab.directory / "items.jsonl"
    # The seeds are unfiltered and come slowly, so that kills interrupt them. Each links to two pages.
    body = f"""
def start(self):
    for n in range({SEEDS // 2}, {SEEDS}):
        time.sleep(0 if os.path.exists("calm") else 0.01)
        yield Request(f"{{self.site}}/{{n}}", dont_filter=True, cb_kwargs={{"n": n}})
def parse(self, response, n):
    time.sleep(0 if os.path.exists("calm") else 0.03)
    yield {{"n": n, "part": 1}}
    for part in response.body.split(b"href=/")[1:]:
        yield response.follow(link := part.partition(b">")[0].decode(), cb_kwargs={{"n": int(link)}})
    yield {{"n": n, "part": 2}}
"""
    command = ["crawl", "--spider", write_spider(lab, body), "-a", f"site={server.url}", "-o", output]
    command += [*FLAGS, "--resume", "state", "--spider-workers", 2, "--concurrency", 8, "--quiet"]
    for _ in range(KILLS):
        process, fetched = start(lab, *command), len(server.seen)
        wait_until("progress", lambda fetched=fetched: len(server.seen) > fetched + 20, interval=0.01)
        wait_until("a worker", lambda process=process: kill_a_worker(process, chance), interval=0.01)
        time.sleep(chance.uniform(0, 0.4))
        workers = children(process)
        assert process.poll() is None, "the crawl has ended too early"
        process.kill()
        process.wait()
        wait_until("the workers' end", lambda workers=workers: not any(map(is_running, workers)))
    before = len(output.read_text().splitlines())
    (lab.directory / "calm").touch()
    process = start(lab, *command)
    log = process.communicate(timeout=600)[1]
    assert process.returncode == 0, log
    items = parsed(output.read_text())
    assert 0 < before < len(items), (before, len(items))
    for part in (1, 2):
        found = numbers(item for item in items if item["part"] == part)
        assert found == [*range(SEEDS // 2, SEEDS), *range(SEEDS + 1, PAGES)], f"{len(found)} items"


def test_a_sharded_run_loses_nothing_with_a_node_and_workers(lab):
    web, chance = Web(lab, hosts=24, pages=25), random.Random(68)
    body = f"""
allowed_domains = {web.addresses!r}
def parse(self, response, parent=None):
    yield {{"url": response.url, "parent": parent}}
    for part in response.body.split(b'href="')[1:]:
        yield Request(part.partition(b'"')[0].decode(), cb_kwargs={{"parent": response.url}})
"""
    module = {"name": "test", "spider": write_spider(lab, body, web.url().removesuffix("/0"))}
    os.environ.update(ENVIRONMENT)
    postgres = lab.postgres()
    config = {"modules": [module], "sinks": [postgres.sink()], "politeness": {"delay_ms": 300}}
    cluster = lab.cluster(3, sharded(NATS(lab), 6, config))
    wait_balanced(cluster)
    run = cluster.nodes[0].dispatch("test")
    wait_until("the crawl", lambda: len(web.log) > 100)
    for node in cluster.nodes:
        wait_until(f"a worker of {node}", lambda node=node: kill_a_worker(node.process, chance))
    wait_until("more of the crawl", lambda: len(web.log) > 200)
    cluster.nodes[2].wipe()
    assert len(web.log) < len(web.urls()), "the crawl has ended too early"
    figures = cluster.nodes[0].wait_for_run(run, timeout=180)["figures"]
    items = [json.loads(row) for row in postgres.query("SELECT item FROM items")]
    # As in Scrapy, a start URL does not count as seen, so a link to it is followed.
    assert sorted({item["url"] for item in items}) == web.urls() and figures["ledger"]["dead"] == 0, figures
    assert len({(item["url"], item["parent"] is None) for item in items}) == len(items)
    wait_until("the workers' end", lambda: not any(children(node.process) for node in cluster.nodes[:2]))
