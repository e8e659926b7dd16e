"""A power cut costs the broker the ends of its journals."""

import shutil
from typing import NamedTuple

import pytest
from harness import Cluster, Config, Lab, Node, wait_until
from postgres import Postgres
from sharding import NATS, check_exact, sharded, wait_balanced
from web import Web

pytestmark = pytest.mark.cluster

SHARDS = 4


class Crawl(NamedTuple):
    cluster: Cluster
    broker: NATS
    web: Web
    postgres: Postgres
    run: str

    def cut_power(self) -> None:
        """Leaves the broker with the files that it had early in the crawl."""
        self.broker.stop()
        shutil.rmtree(self.broker.directory)
        self.broker.directory.with_suffix(".synced").rename(self.broker.directory)
        self.broker.start()

    def finish(self, node: Node) -> Config:
        order = {"reset": True}
        wait_until("the release", lambda: node.call("PATCH", f"/frontier/{self.web.addresses[-1]}", order))
        return node.wait_for_run(self.run, timeout=120)


def start(lab: Lab, size: int) -> Crawl:
    """A run that has gone well past the broker's last sync, and cannot end before `finish`."""
    web, broker, postgres = Web(lab, hosts=20, pages=15), NATS(lab), lab.postgres()
    config = {"modules": [web.module()], "sinks": [postgres.sink()], "politeness": {"delay_ms": 500}}
    cluster = lab.cluster(size, sharded(broker, SHARDS, config))
    node = cluster.nodes[0]
    wait_balanced(cluster)
    node.call("PATCH", f"/frontier/{web.addresses[-1]}", {"block_secs": 3600})
    run = node.dispatch("pages")
    wait_until("the first fetches", lambda: len(web.log) > 10)
    shutil.copytree(broker.directory, broker.directory.with_suffix(".synced"))
    before = len(web.log)
    wait_until("more fetches", lambda: len(web.log) > before + 100)
    return Crawl(cluster, broker, web, postgres, run)


def wait_for_damage(node: Node) -> None:
    def all_damaged() -> bool:
        shards = node.get("/cluster/shards")["shards"]
        assert all("recover-shard" in shard.get("error", "") for shard in shards), shards
        return True

    wait_until("damaged shards", all_damaged)


def test_running_owners_repair_their_journals(lab: Lab) -> None:
    crawl = start(lab, 2)
    first, second = crawl.cluster.nodes
    crawl.cut_power()
    wait_until("the repairs", lambda: (first.log + second.log).count("nothing is missing") >= SHARDS)
    # Only the journals have the state now.
    for node in (first, second):
        node.kill()
        shutil.rmtree(node.data / "shard-cache")
    for node in (first, second):
        node.start()
    finished = crawl.finish(first)
    check_exact(finished, crawl.web, crawl.postgres)
    assert not finished["figures"].get("warnings")


@pytest.mark.slow
def test_a_returning_node_repairs_the_shards_that_it_had(lab: Lab) -> None:
    crawl = start(lab, 3)
    first, _, third = crawl.cluster.nodes
    third.kill()
    crawl.cut_power()
    wait_until("its shard to wait", lambda: "recover-shard" in first.run(crawl.run).get("reason", ""))
    third.start()
    check_exact(crawl.finish(first), crawl.web, crawl.postgres)
    assert "nothing is missing" in third.log


@pytest.mark.slow
def test_an_operator_continues_without_an_intact_copy(lab: Lab) -> None:
    crawl = start(lab, 1)
    [node] = crawl.cluster.nodes
    refused = node.cli("cluster", "recover-shard", 0, "--force", check=False)
    assert refused.returncode != 0 and "it is open" in refused.stderr, refused
    assert "shards: 0 to 3" in node.cli("cluster", "recover-shard", SHARDS, check=False).stderr
    node.kill()
    shutil.rmtree(node.data / "shard-cache")
    crawl.cut_power()
    wait_for_damage(node.start())
    preview = node.cli("cluster", "recover-shard", 0, check=False)
    assert preview.returncode == 2 and "may be missing" in preview.stdout and crawl.run in preview.stdout
    wait_for_damage(node)
    for shard in range(SHARDS):
        node.cli("cluster", "recover-shard", shard, "--force")
    warnings = crawl.finish(node)["figures"]["warnings"]
    assert [(each["code"], each["subject"]) for each in warnings] == [
        ("shard_records_lost", f"shard {shard}") for shard in range(SHARDS)
    ]
    # Later runs are complete again.
    assert node.wait_for_run(node.dispatch("pages"))["figures"]["items"] == len(crawl.web.urls())


@pytest.mark.slow
def test_a_deleted_journal_returns_from_an_intact_copy(lab: Lab) -> None:
    crawl = start(lab, 1)
    [node] = crawl.cluster.nodes
    node.stop()
    for shard in range(SHARDS):
        crawl.broker.delete(f"journal.{shard}")
    wait_for_damage(node.start())
    for shard in range(SHARDS):
        assert "nothing is missing" in node.cli("cluster", "recover-shard", shard, "--force").stdout
    finished = crawl.finish(node)
    check_exact(finished, crawl.web, crawl.postgres)
    assert not finished["figures"].get("warnings")
