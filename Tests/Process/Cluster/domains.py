"""`mocra domains` on a node and on a sharded run."""

import json

import pytest
from harness import site_module, wait_until
from Queues.brokers import NATS
from sharding import sharded, wait_balanced

HOSTS, PAGES = range(1, 7), 31


def config(origin):
    module = site_module("pages", *(origin.url(host, pages=PAGES) for host in HOSTS), cron="0 0 29 2 *")
    return {"modules": [module]}


def check_steering(origin, node, disturb=lambda: None):
    def fetched(host):
        return {each.url for each in origin.log if f"//127.0.1.{host}:" in each.url}

    def listed():
        return {each["domain"]: each for each in json.loads(node.cli("domains", "--json").stdout)["domains"]}

    node.cli("domains", "block", "127.0.1.1")
    for host in (2, 3, 4, 5):
        node.cli("domains", "budget", f"127.0.1.{host}", "3")
    node.cli("domains", "delay", "127.0.1.6", "600000")
    run = node.dispatch("pages")
    wait_until("the budgets", lambda: [each["deferred"] for each in listed().values()].count(4) == 4)
    assert {listed()[f"127.0.1.{host}"]["pages"] for host in (2, 3, 4, 5)} == {3}
    assert "override *.127.0.1.1: blocked" in node.cli("domains").stdout
    deferred = node.cli("domains", "queue", "--deferred", "--run", run).stdout.split()
    assert len(set(deferred)) == 17 and origin.url(1, pages=PAGES) in deferred
    paged, cursor = [], ""
    while cursor is not None:
        found = node.get(f"/runs/{run}/queue?deferred=true&limit=5" + (cursor and f"&cursor={cursor}"))
        paged, cursor = paged + [each["url"] for each in found["urls"]], found.get("next")
    assert paged == deferred
    assert node.request("PATCH", "/frontier/www.example.org", {"max_pages": 1}).status == 409

    disturb()
    for host in (2, 3, 4, 5):
        node.cli("domains", "budget", f"127.0.1.{host}", "default")
    wait_until("the deferred pages", lambda: all(len(fetched(host)) == PAGES for host in (2, 3, 4, 5)), 120)
    assert not fetched(1)
    node.cli("domains", "unblock", "127.0.1.1")
    assert "no block" in node.cli("domains", "unblock", "127.0.1.1", check=False).stderr
    wait_until("the unblocked pages", lambda: len(fetched(1)) == PAGES)
    node.cli("domains", "block", "127.0.1.6")
    ledger = node.wait_for_run(run)["figures"]["ledger"]
    assert ledger["discovered"] == ledger["done"] + ledger["filtered"] and ledger["done"] >= 5 * PAGES, ledger


def test_a_node_through_a_kill(lab):
    origin = lab.origin()
    node = lab.node("node", config(origin)).start()

    def restart():
        node.kill()
        node.start()

    check_steering(origin, node, restart)


@pytest.mark.parametrize("restarts", [False, pytest.param(True, marks=pytest.mark.variants)])
def test_removing_a_delay_ends_the_wait_of_a_later_run(lab, restarts):
    origin = lab.origin()
    modules = [site_module(name, origin.url(1, name, 3), cron="0 0 29 2 *") for name in ("first", "later")]
    modules[1]["start"].append(origin.url(2, "other", 7))
    node = lab.node("node", {"modules": modules, "politeness": {"delay_ms": 50}}).start()
    node.cli("domains", "delay", "127.0.1.1", "600000")
    first = node.dispatch("first")
    wait_until("the first page", lambda: origin.requests("first"))
    node.post(f"/runs/{first}/cancel")
    node.wait_for_run(first, "cancelled")
    if restarts:
        node.stop()
        node.start()
    run = node.dispatch("later")
    wait_until("the other host", lambda: len(origin.requests("other")) == 7)
    assert not origin.requests("later")
    node.cli("domains", "delay", "127.0.1.1", "default")
    node.wait_for_run(run)


@pytest.mark.variants
def test_a_sharded_run_whose_shards_move(lab):
    origin = lab.origin()
    cluster = lab.cluster(3, sharded(NATS(lab), 6, config(origin)))
    wait_balanced(cluster)

    def lose_a_node():
        cluster.nodes[1].kill()
        wait_balanced(cluster, cluster.others(cluster.nodes[1]))

    check_steering(origin, cluster.nodes[0], lose_a_node)
