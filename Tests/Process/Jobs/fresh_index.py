"""A scheduled job keeps an index of a changing web, while its nodes fail, retire and are restored."""

import json
import os

import pytest
from harness import wait_until
from Jobs.index import ChangingWeb, Index, documents
from Jobs.support import Fleet, crawl
from sharding import wait_balanced

DELAY_MS = 400
PASS_SECONDS = 240


class Scenario:
    def __init__(self, lab):
        self.lab, self.index = lab, Index(lab)
        self.web = ChangingWeb(lab, sites=9, pages=8, seed=int(os.environ.get("MOCRA_SEED", "1")))
        config = {"sinks": [self.index.sink], "politeness": {"delay_ms": DELAY_MS, "robots": "obey"}}
        self.fleet = Fleet(lab, config, size=3, shards=6, raft={"raft": {"lease_ms": 5000}})
        self.cluster, self.deleted = self.fleet.cluster, set()
        ranks = self.web.ranks(lab.directory / "ranks.csv")
        self.job = ["--from", ranks, "--allow-host", "*", "--sitemap", "--content", "text"]

    def node(self):
        return self.web.random.choice(self.cluster.nodes)

    def latest(self):
        return wait_until("the job", lambda: self.cluster.nodes[0].get("/runs/web"))

    def wait_for_next_pass(self):
        """Returns once a later pass has fetched its first pages."""
        number = self.latest()["pass"]["number"]
        wait_until("the next pass", lambda: self.latest()["pass"]["number"] > number, PASS_SECONDS)
        requests = len(self.web.log)
        wait_until("its first pages", lambda: len(self.web.log) >= requests + 5, PASS_SECONDS)

    def attach(self, *flags):
        command = ["--attach", "web", *flags, "--detach"]
        wait_until("the change", lambda: self.fleet.submit(*command, node=self.node()).returncode == 0)

    def kill(self):
        node = self.node()
        node.kill()
        node.start()

    def lose_disk(self):
        lost = self.node()
        lost.wipe()
        wait_balanced(self.cluster, self.cluster.others(lost))
        lost.start()

    def retire(self):
        retired = self.node()
        self.cluster.nodes.remove(retired)
        self.node().cli("cluster", "remove", retired.name)
        retired.stop()
        self.cluster.add().start()

    def rerank(self):
        self.attach("--from", self.web.ranks(self.lab.directory / "new.csv", reverse=True))

    def restore(self):
        """Loses every node, and goes on from the backup of one and from the broker's journals."""
        survivor, archive = self.cluster.leader(), self.lab.directory / "backup.tar.zst"
        self.lab.mocra("backup", "snapshot", "--data-dir", survivor.data, "--output", archive)
        self.wait_for_next_pass()
        for node in self.cluster.nodes:
            node.wipe()
        self.lab.mocra("restore", archive, "--data-dir", survivor.data)
        self.lab.mocra("cluster", "recover", "--force", "--data-dir", survivor.data)
        self.cluster.link_peers()
        for node in [survivor, *self.cluster.others(survivor)]:
            node.start()


@pytest.mark.slow
@pytest.mark.cluster
def test_the_index_survives_kills_a_retirement_and_a_restore(lab):
    scenario = Scenario(lab)
    web, index = scenario.web, scenario.index
    schedule = ["--changes", "--max-pages", "40", "--every", "@every 2s", "--name", "web", "--detach"]
    assert scenario.fleet.submit(*scenario.job, *schedule).returncode == 0
    faults = [scenario.kill, scenario.kill, scenario.lose_disk, scenario.retire, scenario.restore]
    faults += [scenario.rerank, lambda: None, lambda: None]
    web.random.shuffle(faults)
    for fault in faults:
        scenario.wait_for_next_pass()
        fault()
        scenario.cluster.wait_healthy()
        scenario.deleted.update(web.change(edits=8, deletions=2, additions=3))
    assert set(index.urls("removed")) <= scenario.deleted
    assert index.urls("changed")

    scenario.attach("--max-pages", "-")
    scenario.wait_for_next_pass()
    last = scenario.latest()
    assert last["pass"]["number"] > 8
    scenario.cluster.nodes[0].wait_for_run(last["id"], timeout=PASS_SECONDS)
    scenario.node().cli("runs", "web", "--stop")
    assert set(index.urls("removed")) <= scenario.deleted
    assert not web.early_requests(DELAY_MS)
    done = crawl(lab, *scenario.job, "--allow-private", "--delay", "0", "--no-state")
    assert documents(index.rows) == documents(map(json.loads, done.stdout.splitlines()))
