"""A cluster of the last release is upgraded node by node during a sharded run."""

import os

import pytest
from harness import Cluster, Lab, Node, site_module, wait_until
from sharding import NATS, STOPPED, check_exact, sharded, wait_balanced
from web import Web

pytestmark = [pytest.mark.slow, pytest.mark.upgrade]

DELAY_MS = 1000


def test_rolling_upgrade(lab: Lab) -> None:
    assert lab.options.released, "it needs --released"
    web, postgres = Web(lab, hosts=60, pages=63), lab.postgres()
    config = {"modules": [web.module()], "sinks": [postgres.sink()], "politeness": {"delay_ms": DELAY_MS}}
    cluster = Cluster(lab, sharded(NATS(lab), 8, config), tls=True)
    for _ in range(3):
        cluster.add().binary = os.path.abspath(lab.options.released)
    wait_balanced(cluster.start())
    run = cluster.nodes[0].dispatch("pages")
    # The leader raises a new cluster's version to the highest that all its nodes understand.
    old = max(member.get("command_version", 1) for member in cluster.leader().status()["nodes"])
    for number, node in enumerate(cluster.nodes):
        before = len(web.log)
        wait_until("fetches", lambda n=before: len(web.log) > n + 200)
        assert cluster.nodes[0].status().get("command_version", 1) == old
        # One of them is killed, so that a new node also replays the journal of an old one without warning.
        if number == 1:
            node.kill()
        else:
            assert node.stop() == STOPPED
        node.binary = lab.binary
        node.start().cli("cluster", "wait-healthy", "--nodes", 3)
        wait_balanced(cluster)
    newest = min(member["command_version"] for member in cluster.leader().status()["nodes"])
    assert newest >= old
    wait_until("the newest command version", lambda: cluster.nodes[0].status()["command_version"] == newest)
    assert len({hit[1:3] for hit in web.log}) < len(web.urls()), "the crawl ended before the upgrade"
    finished = cluster.nodes[0].wait_for_run(run, timeout=300)
    check_exact(finished, web, postgres)
    assert not finished["figures"].get("warnings") and not web.early_requests(DELAY_MS)


def test_a_node_names_the_upgrade_step_beside_an_older_member(lab: Lab) -> None:
    assert lab.options.released, "it needs --released"
    modules = [site_module("pages", lab.origin().url(1))]
    cluster = Cluster(lab, {"modules": modules, "raft": {"max_command_version": 7}})
    for _ in range(3):
        cluster.add().binary = os.path.abspath(lab.options.released)
    first, *others = cluster.start().nodes

    def upgrade(node: Node) -> None:
        node.stop()
        node.configure({"raft": {"max_command_version": None}})
        node.binary = lab.binary
        node.start()

    upgrade(first)
    wait_until("the step", lambda: "mocra 0.7.0 first" in str(first.status()["warnings"]))
    assert first.request("POST", "/tasks/dispatch", {"module": "pages"}).status == 503
    others[0].wait_for_run(others[0].dispatch("pages"))
    for node in others:
        upgrade(node)
    cluster.wait_healthy()
    first.wait_for_run(first.dispatch("pages"))
