"""Links that wait for a batch, and hosts that are one row, through kills, backups, exports and moves."""

import collections
import itertools
import json
import math
import random
import subprocess
import threading

import pytest
from Cluster.moves import FAST, crawl, move, rows, start_cluster, start_node
from harness import STEADY_RAFT, site_module, wait_until
from serving import Reply

pytestmark = [pytest.mark.slow, pytest.mark.cluster]
SMALL = {"frontier": {"memory_budget_mb": 1, "trap_guard": False}}
OPEN = ["--allow-host=*.localhost", "--set=frontier.trap_guard=false"]


class WideWeb:
    """More hosts than fit in memory. The later pages have one link to them, so a lost link is a lost page."""

    def __init__(self, lab, first=3000, pages=6000):
        self.requests, dice = [], random.Random(5)
        self.limit, self.killed = math.inf, threading.Event()
        port = lab.serve(self.serve).port
        hosts = [f"h{page}" if page < first else f"n{int(pages ** dice.random())}" for page in range(pages)]
        self.urls = [f"http://{host}.localhost:{port}/{page}" for page, host in enumerate(hosts)]
        self.links = [[dice.randrange(first) for _ in range(20)] for _ in hosts]
        for page in range(1, pages):
            self.links[0 if page < first else dice.randrange(1, first)].append(page)

    def serve(self, request):
        page = int(request.path[1:])
        self.requests.append(page)
        if len(self.requests) > self.limit:
            self.killed.wait()
        body = f"<h1>{page}</h1>" + "".join(f'<a href="{self.urls[to]}">a</a>' for to in self.links[page])
        return Reply(body, headers={"Connection": "close"})

    def start(self, lab, *arguments):
        own = ["--state", lab.directory / "state", "-o", lab.directory / "local.jsonl", "--loops=1"]
        small = ["--set=frontier.memory_budget_mb=1", "--max-pages=1"]
        crawl(lab, self.urls[0], *OPEN, *FAST, *own, *small, *arguments, code=4)

    def kill_after(self, lab, pages, loops=1):
        """Resumes the crawl for that many pages. Returns whether the kill has left links in transit."""
        goal, state = len(self.requests) + pages, lab.directory / "state"
        command = [lab.binary, "crawl", "--resume", state, f"--loops={loops}", "--max-pages=1000000"]
        self.limit, self.killed = goal, threading.Event()
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                wait_until("pages", lambda: len(self.requests) >= goal, interval=0.002)
            finally:
                process.kill()
                self.killed.set()
        return "\nqueue: " in lab.mocra("verify", state).stdout

    def leave_waiting_links(self, lab):
        self.start(lab)
        assert any(self.kill_after(lab, 400) for _ in range(4))

    def check(self, found):
        assert sorted(row["url"] for row in found) == sorted(self.urls)


def test_kills_with_changing_loops_lose_no_link(lab):
    web, dice = WideWeb(lab, first=15000, pages=25000), random.Random(1)
    web.start(lab)
    waited = [web.kill_after(lab, dice.randrange(100, 350), [1, 3, 1, 2][kill % 4]) for kill in range(50)]
    assert sum(waited[::2]) >= 10
    summary = json.loads(crawl(lab, "--resume", lab.directory / "state", "--json", code=0).stdout)
    web.check(rows(lab, []))
    assert summary["ledger"]["discovered"] == summary["ledger"]["done"] == len(web.urls)


def test_budgets_give_the_counts_of_an_in_memory_run(lab):
    web, counts = WideWeb(lab), []
    settings = ["--set=frontier.max_pages_per_domain=3", "--set=frontier.memory_budget_mb=1", "--loops=2"]
    for storage in (["--no-state"], ["--state", lab.directory / "state"]):
        lab.mocra("crawl", web.urls[0], *OPEN, *FAST, *settings, *storage, check=False)
        counts.append(collections.Counter(web.urls[page].split("/")[2] for page in web.requests))
        web.requests.clear()
    assert counts[0] == counts[1] and max(counts[0].values()) == 3


def test_waiting_links_survive_a_backup_and_a_dropped_shard(lab):
    web, state = WideWeb(lab), lab.directory / "state"
    web.leave_waiting_links(lab)
    lab.mocra("backup", "snapshot", "--data-dir", state, "--output", lab.directory / "backup.tar.zst")
    state.rename(lab.directory / "lost")
    lab.mocra("restore", lab.directory / "backup.tar.zst", "--data-dir", state)
    file = lab.directory / "one.shard"
    lab.mocra("shard", "export", "--state", state, "--host", "n1.localhost", file)
    lab.mocra("shard", "drop", "--state", state, file)
    lab.mocra("crawl", "--resume", state, check=False)
    assert len(web.urls) / 2 < len(set(web.requests)) < len(web.urls)
    lab.mocra("verify", state)
    lab.mocra("shard", "import", "--state", state, file)
    crawl(lab, "--resume", state, code=0)
    # A restore leaves the old file as the kill left it, and the new one repeats its unrecorded rows.
    [restored] = lab.directory.glob("local-restored-*.jsonl")
    new = [json.loads(line) for line in restored.read_text().splitlines()]
    old = [json.loads(line) for line in (lab.directory / "local.jsonl").read_text().split("\n")[:-1]]
    web.check([*itertools.takewhile(lambda row: row["url"] != new[0]["url"], old), *new])
    lab.mocra("verify", state)


def test_waiting_links_move_to_a_node(lab):
    web, node = WideWeb(lab), start_node(lab, SMALL)
    web.leave_waiting_links(lab)
    assert "resume it here" in move(lab, node, code=2).stderr
    crawl(lab, "--resume", lab.directory / "state", f"--max-pages={len(web.requests) + 300}", code=4)
    move(lab, node, "--max-pages=1000000")
    web.check(rows(lab, [node]))


def test_waiting_links_move_with_their_shard(lab):
    web, postgres = WideWeb(lab, first=8000, pages=12000), lab.postgres()
    module = site_module("pages", web.urls[0], options={"hosts": ["*.localhost"]})
    cluster = start_cluster(lab, 3, STEADY_RAFT, SMALL, {"modules": [module], "sinks": [postgres.sink()]})
    first, second, third = cluster.nodes
    run = first.dispatch("pages")
    wait_until("pages", lambda: len(web.requests) > 1500)
    second.stop()
    second.start()
    wait_until("more pages", lambda: len(web.requests) > 3000)
    third.kill()
    ledger = first.wait_for_run(run, timeout=400)["figures"]["ledger"]
    assert ledger["discovered"] == ledger["done"] == len(web.urls)
    assert sorted(postgres.query("SELECT item->>'url' FROM items")) == sorted(web.urls)
