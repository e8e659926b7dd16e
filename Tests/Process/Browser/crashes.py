"""Rendered crawls survive hostile pages, and kills of mocra and of the browser."""

import contextlib
import json
import os
import random
import signal
import subprocess
import time

import pytest
from Browser.scripted import (
    FAST,
    Lab,
    Reply,
    Request,
    Site,
    browser,
    browsers_of,
    crawl,
    data,
    module,
    page,
    read_items,
    site_module,
    wait_until,
    wait_until_gone,
    warnings,
)
from sharding import NATS, sharded, wait_balanced

pytestmark = [pytest.mark.slow, pytest.mark.browser]

SCRIPT = "app.innerHTML = await (await fetch('/api?' + location.pathname.slice(1))).json()"
STEP = {"key": "page", "render": "always", "follow": ["css:a"], "fields": {"h": "css:h1::text"}}


def test_hostile_pages(lab: Lab) -> None:
    scripts = {
        "loop": "setTimeout(() => { for (;;); }, 50)",
        "dialogs": "for (;;) alert(1)",
        "memory": "window.all = new Uint8Array(500 << 20).fill(1); setInterval(() => app.append(1), 20)",
        "clock": "setInterval(() => app.innerHTML = `<h1>clock</h1>${Date.now()}`, 20)",
        "unload": "onbeforeunload = onpagehide = () => { for (;;); }; app.innerHTML = '<h1>unload</h1>'",
        "plain": "app.innerHTML = '<h1>plain</h1>'",
    }
    site = Site(lab, {f"/{name}": page(script) for name, script in scripts.items()})
    site.routes["/"] = Reply("".join(f"<a href=/{name}>link</a>" for name in scripts))
    items, summary = crawl(lab, module(lab, site.url, STEP), *browser(wait_ms=4000, memory_mb=400), code=3)
    assert sorted(item["h"] for item in items) == ["clock", "plain", "unload"], (items, summary)
    assert summary["ledger"]["dead"] == 3 and "render_unsettled" in warnings(summary), summary
    assert [len(site.seen(f"/{name}")) for name in scripts] == [2, 2, 2, 1, 1, 1], summary
    assert "memory_mb" in str(summary["notices"]), summary


def test_kills(lab: Lab) -> None:
    kills, chance = lab.options.kills, random.Random(lab.options.seed or 1)
    count = 12 * kills

    def api(seen: Request) -> Reply:
        number = int(seen.path.partition("?")[2])
        children = [child for child in range(3 * number + 1, 3 * number + 4) if child < count]
        return data(f"<h1>{number}</h1>" + "".join(f"<a href=/{child}>link</a>" for child in children))

    site = Site(lab, {"/api": api, "/robots.txt": Reply(status=404)})
    site.fallback = page(SCRIPT)

    def started() -> int:
        return len({seen.path for seen in site.seen("/api")})

    def wait_for_page() -> None:
        # A retry does not count, or every kill could hit one page until it is dead-lettered.
        before = started()
        wait_until("a new page", lambda: started() > before, timeout=120, interval=0.02)
        time.sleep(chance.uniform(0, 0.4))

    arguments = [module(lab, site.url + "/0", STEP), "--state=state", "-o", "items.jsonl", *FAST]
    arguments += [*browser(recycle_pages=10), "--set=crawler.request_max_retries=6"]
    for number in range(kills + 1):
        process = subprocess.Popen([lab.binary, "crawl", *arguments, "--quiet"], cwd=lab.directory)
        lab.callback(process.wait)
        lab.callback(process.kill)
        arguments = ["--resume=state"]
        if number == kills:
            break
        wait_for_page()
        victim = chance.choice(wait_until("a browser", lambda: browsers_of(process.pid)))  # noqa: B023
        with contextlib.suppress(ProcessLookupError):
            os.kill(victim, signal.SIGKILL)
        wait_for_page()
        groups = browsers_of(process.pid)
        process.kill()
        assert process.wait() == -signal.SIGKILL
        wait_until_gone([victim, *groups])
    assert process.wait(timeout=1200) == 0
    found = sorted(int(item["h"]) for item in read_items(lab))
    assert found == list(range(count)), found


def test_sharded_run(lab: Lab) -> None:
    """The script's host may belong to another shard than the page's."""
    code = Site(
        lab, {"/app.js": Reply("app.innerHTML = '<h1>Rendered</h1>'", "text/javascript")}, "127.0.0.9"
    )
    shell = Reply(f"<div id=app></div><script src={code.url}/app.js></script>")
    urls = [Site(lab, {"/": shell}, f"127.0.0.{number}").url + "/" for number in range(1, 5)]
    config = {"modules": [site_module("app", *urls)], "download_config": {"render": "auto"}}
    cluster = lab.cluster(3, sharded(NATS(lab), 6, config))
    wait_balanced(cluster)
    cluster.nodes[0].wait_for_run(cluster.nodes[0].dispatch("app"), timeout=180)
    paths = [path for node in cluster.nodes for path in node.data.glob("runs/*/items.jsonl")]
    items = [json.loads(line) for path in paths for line in path.read_text().splitlines()]
    assert sorted((item["url"], item["title"]) for item in items) == [(url, "Rendered") for url in urls], (
        items
    )
