"""Every sink against its real server, through kills.

Each *_adapter.py beside this file lists its sinks in ADAPTERS.
"""

import importlib
import random
import time
from pathlib import Path

import pytest
from harness import site_module
from Sinks.adapter import Adapter, Lab, wait_until
from Sinks.crawls import Chain, Crawl

pytestmark = pytest.mark.sinks


def check_crawl(lab: Lab, adapter: Adapter) -> None:
    """No item is lost, changed or, where the sink promises that, repeated."""
    kills, step = (12, 20) if lab.options.full else (2, 5)
    chance = random.Random(lab.options.seed or 1)
    site = Chain(lab, pages=(kills + 6) * step, allowed=0)
    adapter.prepare("crawled")
    crawl = Crawl(lab, site, *adapter.arguments("crawled"), environment=adapter.environment)

    def advance() -> None:
        crawl.advance(step)
        # Items gather for 50 ms, so a kill lands before, during or after their delivery.
        time.sleep(chance.uniform(0, 0.08))

    for _ in range(kills):
        advance()
        crawl.kill()
        crawl.resume()
    if adapter.has_server:
        # The running process has to reconnect. Then the next process has to deliver a backlog.
        for kills_crawl in (False, True):
            advance()
            adapter.kill()
            advance()
            if kills_crawl:
                crawl.kill()
            adapter.start()
            if kills_crawl:
                crawl.resume()
    crawl.finish()
    site.check(adapter.items("crawled"), once=adapter.is_exactly_once)


def check_node(lab: Lab, adapter: Adapter) -> None:
    """A node finds the sink ready, and its run outlasts an outage."""
    site = Chain(lab, pages=20, allowed=10)
    adapter.prepare("served")
    node = lab.node(
        "node", {"modules": [site_module("pages", site.url())], "sinks": [adapter.sink("served")]}
    )
    node.environment = adapter.environment
    node.start()
    wait_until("the node to be ready", lambda: node.get("/ready"))
    assert node.get("/health")["components"]["sinks"]["status"] == "up", node.log
    run = node.dispatch("pages")
    wait_until("the first pages", lambda: site.requested >= site.allowed)
    has_outage = adapter.has_server and lab.options.full
    if has_outage:
        adapter.kill()
    site.allow(site.pages)
    if has_outage:
        wait_until("the last page", lambda: site.requested == site.pages - 1)
        adapter.start()
    node.wait_for_run(run, timeout=180)
    node.stop()
    site.check(adapter.items("served"), once=adapter.is_exactly_once)


@pytest.mark.parametrize(
    "kind",
    [
        pytest.param(kind, id=kind.name, marks=[] if kind.is_quick else pytest.mark.slow)
        for path in sorted(Path(__file__).parent.glob("*_adapter.py"))
        for kind in importlib.import_module(f"Sinks.{path.stem}").ADAPTERS
    ],
)
def test_contract(lab: Lab, kind: type[Adapter]) -> None:
    adapter = kind(lab)
    check_crawl(lab, adapter)
    check_node(lab, adapter)
