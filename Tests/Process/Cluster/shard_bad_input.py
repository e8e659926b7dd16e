"""A sharded cluster stops the affected work when its journals or its configuration are wrong."""

import itertools
import shutil
import signal

import pytest
from harness import Cluster, Config, Lab, Node, site_module, wait_until
from sharding import NATS, NATSClient, check_exact, sharded, wait_balanced
from web import Web

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

SHARDS = 4
KEEP_DEAD_LETTERS = {"policy": {"overrides": [{"kind": "parse", "dlq": "always"}]}}


def start(lab: Lab, size: int = 1, config: Config | None = None) -> tuple[Cluster, NATS, Web]:
    web, broker = Web(lab, hosts=20, pages=7), NATS(lab)
    cluster = lab.cluster(size, sharded(broker, SHARDS, {"modules": [web.module()]}, config or {}))
    wait_balanced(cluster)
    return cluster, broker, web


def wait_for_error(node: Node, shard: int, text: str) -> None:
    def has_error() -> bool:
        shards = node.get("/cluster/shards")["shards"]
        assert shards, "the cluster has not created its shards yet"
        state = shards[shard]
        assert state["state"] == "unavailable" and text in state.get("error", ""), state
        return True

    wait_until(f"shard {shard} to fail", has_error)


def lose_first_shard(node: Node, broker: NATS) -> None:
    node.stop()
    broker.delete("journal.0")
    node.start()
    wait_for_error(node, 0, "was deleted")
    wait_until(
        "the other shards",
        lambda: all(shard["state"] == "open" for shard in node.get("/cluster/shards")["shards"][1:]),
    )


def test_shards_need_a_broker(lab: Lab) -> None:
    node = Cluster(lab, {"raft": {"shards": 4}, "modules": [Web(lab, 1, 1).module()]}).add().start(wait=False)
    assert node.wait_exit() != 0 and "raft.shards" in node.log and "channel_config.nats" in node.log, node.log


def test_a_changed_shard_count_ends_the_node(lab: Lab) -> None:
    [node] = start(lab)[0].nodes
    node.stop()
    node.configure({"raft": {"shards": 8}})
    assert node.start(wait=False).wait_exit() != 0 and "set raft.shards = 4" in node.log, node.log
    node.configure({"raft": {"shards": SHARDS}})
    node.start().wait_for_run(node.dispatch("pages"))


def test_a_run_says_why_no_node_crawls_it(lab: Lab) -> None:
    cluster, _, web = start(lab)
    [node] = cluster.nodes
    web.busy = {0}
    run = node.dispatch("pages", seeds=[web.url(host) for host in range(web.hosts)])
    wait_until("the first fetch", lambda: web.log)
    node.cli("pause")
    wait_until("the run's reason", lambda: f"node {node.name} is paused" in node.run(run).get("reason", ""))
    node.cli("resume")
    refused = lab.mocra("dlq", "export", "--state", node.data / "runs" / run, check=False)
    assert refused.returncode != 0 and "sharded run" in refused.stderr, refused
    node.stop()
    node.configure({"raft": {"shards": None}})
    run = node.start().dispatch("pages")
    wait_until("the run's reason", lambda: "no node sets raft.shards" in str(node.run(run)))


def test_damaged_journals_stop_their_shards(lab: Lab) -> None:
    cluster, broker, _ = start(lab)
    [node] = cluster.nodes
    node.wait_for_run(node.dispatch("pages"))
    node.stop()
    broker.delete("journal.0")
    with NATSClient(broker.port) as client:
        client.request(f"$JS.API.STREAM.PURGE.{client.stream('test.journal.1')}", {"seq": 3})
        client.request("test.journal.2", b"not a record")
        client.request(f"$JS.API.STREAM.MSG.DELETE.{client.stream('test.journal.3')}", {"seq": 2})
    shutil.rmtree(node.data / "shard-cache")
    node.start()
    for shard, text in enumerate(["was deleted", "was truncated", "is corrupt", "lacks the record"]):
        wait_for_error(node, shard, text)
    assert node.metric("mocra_shards_unavailable") == SHARDS
    waited = node.cli("cluster", "wait-healthy", "--timeout", 0, check=False)
    assert waited.returncode == 1 and "shard 0 is unavailable" in waited.stderr, waited
    run = node.dispatch("pages")
    wait_until("the run's reason", lambda: "shard 0 is unavailable" in node.run(run).get("reason", ""))
    assert node.run(run)["state"] == "running"
    wait_until("the metric", lambda: node.metric('mocra_runs{state="running"}') == 1)
    node.post(f"/runs/{run}/cancel")
    node.wait_for_run(run, "cancelled")


def test_why_names_the_shard_in_which_the_referrers_are_lost(lab: Lab) -> None:
    cluster, broker, web = start(lab)
    [node] = cluster.nodes
    node.wait_for_run(node.dispatch("pages"))

    def histories() -> dict[str, Config]:
        responses = {url: node.request("GET", f"/why?url={url}") for url in web.urls()[:: web.pages]}
        return {url: r.body["runs"][0]["histories"][0] for url, r in responses.items() if r.status == 200}

    before = histories()
    assert [history["reaches_start"] for history in before.values()] == [True] * web.hosts
    lose_first_shard(node, broker)
    after = histories()
    assert any("referrer_shard" in history for history in after.values())
    for url, history in after.items():
        whole = before[url]["discovered_from"]
        readable = list(itertools.takewhile(after.__contains__, whole))
        assert history["discovered_from"] == readable, history
        assert history.get("referrer_shard") == (None if readable == whole else 0), history


def test_a_run_cancelled_without_a_shard_keeps_its_dead_letters(lab: Lab) -> None:
    cluster, broker, web = start(lab, 1, KEEP_DEAD_LETTERS)
    [node] = cluster.nodes
    web.broken = {(host, 0) for host in range(web.hosts)}
    for host in web.addresses:
        node.call("PATCH", f"/frontier/{host}", {"block_secs": 3600})
    run = node.dispatch("pages", seeds=[web.url(*page) for page in web.broken])
    wait_until("the seed URLs", lambda: node.run(run)["figures"]["ledger"]["queued"] == web.hosts)
    lose_first_shard(node, broker)
    available = [
        page for page in web.broken if node.request("GET", f"/why?url={web.url(*page)}").status == 200
    ]
    for host in web.addresses:
        node.call("PATCH", f"/frontier/{host}", {"reset": True})
    expected = {"kinds": {"parse": len(available)}, "unavailable": ["shard 0"]}
    wait_until("the dead letters", lambda: node.get("/dlq/stats") == expected)
    node.post(f"/runs/{run}/cancel")
    assert "shard 0 was unavailable" in node.wait_for_run(run, "cancelled")["figures"]["notices"][-1]
    assert node.get("/dlq/stats") == expected


def test_a_paused_run_stops_counting_deleted_dead_letters(lab: Lab) -> None:
    cluster, _, web = start(lab, 1, KEEP_DEAD_LETTERS)
    [node] = cluster.nodes
    web.broken, web.busy = {(0, 0)}, {1}
    run = node.dispatch("pages", seeds=[web.url(0), web.url(1)])
    [letter] = wait_until("the dead letter", lambda: node.get("/dlq/messages")["messages"])
    node.post("/control/pause", {"scope": "module:pages"})
    wait_until("the count", lambda: node.wait_for_run(run, "queued")["dead_letters"] == 1)
    node.call("DELETE", f"/dlq/messages/{letter['id']}")
    wait_until("the new count", lambda: node.run(run)["dead_letters"] == 0)


def test_a_shard_that_moved_during_a_pause_stops_counting_deleted_dead_letters(lab: Lab) -> None:
    cluster, _, web = start(lab, 1, KEEP_DEAD_LETTERS)
    [node] = cluster.nodes
    web.broken, web.busy = {(host, 0) for host in range(1, web.hosts)}, {0}
    run = node.dispatch("pages", seeds=[web.url(host) for host in range(web.hosts)])
    wait_until("the dead letters", lambda: len(node.get("/dlq/messages")["messages"]) == len(web.broken))
    node.post("/control/pause", {"scope": "module:pages"})
    wait_until("the count", lambda: node.wait_for_run(run, "queued")["dead_letters"] == len(web.broken))
    cluster.add().start()
    cluster.wait_healthy()
    wait_balanced(cluster)
    for letter in node.get("/dlq/messages")["messages"]:
        node.call("DELETE", f"/dlq/messages/{letter['id']}")
    wait_until("the new count", lambda: node.run(run)["dead_letters"] == 0)


def test_the_leader_counts_runs_and_shards_without_a_node(lab: Lab) -> None:
    cluster, _, web = start(lab, 3, KEEP_DEAD_LETTERS)
    web.broken = {(0, 0)}
    lost = cluster.named(cluster.nodes[0].wait_for_run(cluster.nodes[0].dispatch("pages"))["node"])
    survivors = cluster.others(lost)
    for node in survivors:
        node.cli("pause")
    wait_balanced(cluster, [lost])
    lost.wipe()
    for metric, total in (("mocra_shards_unavailable", SHARDS), ("mocra_runs", 1), ("mocra_dlq_messages", 1)):
        wait_until(metric, lambda m=metric, n=total: sum(node.metric(m) for node in survivors) == n)


def test_an_owner_rewrites_a_purged_journal_for_its_successor(lab: Lab) -> None:
    cluster, broker, web = start(lab)
    [old] = cluster.nodes
    old.wait_for_run(old.dispatch("pages"))
    with NATSClient(broker.port) as client:
        for shard in range(SHARDS):
            client.request(f"$JS.API.STREAM.PURGE.{client.stream(f'test.journal.{shard}')}", b"")
    new = cluster.add().start()
    cluster.wait_healthy()
    wait_balanced(cluster)
    assert "was truncated, and this node is rewriting it" in old.log
    for host in range(web.hosts):
        assert new.get(f"/why?url={web.url(host)}")["runs"][0]["histories"][0]["fate"] == "done"


def test_an_idle_owner_notices_a_deleted_journal(lab: Lab) -> None:
    cluster, broker, _ = start(lab)
    broker.delete("journal.0")
    broker.delete("journal.1")
    with NATSClient(broker.port) as client:
        client.request("$JS.API.STREAM.CREATE.j", {"name": "j", "subjects": ["test.journal.1"]})
    wait_for_error(cluster.nodes[0], 0, "was deleted")
    wait_until("the repair", lambda: "the journal of shard 1 had lost records" in cluster.nodes[0].log)


def test_a_stream_that_drops_messages_is_refused(lab: Lab) -> None:
    web, broker = Web(lab, 1, 1), NATS(lab)
    with NATSClient(broker.port) as client:
        client.request(
            "$JS.API.STREAM.CREATE.j", {"name": "j", "subjects": ["test.journal.0"], "max_msgs": 99}
        )
    [node] = lab.cluster(1, sharded(broker, 1, {"modules": [web.module()]})).nodes
    wait_for_error(node, 0, "could lose parts of a journal")


def test_a_second_cluster_with_the_same_name_is_refused(lab: Lab) -> None:
    cluster, broker, web = start(lab)
    [node] = cluster.nodes
    node.stop()
    broker.publish([b'{"module": "pages"}'] * 3)
    intruder = Cluster(lab, sharded(broker, SHARDS, {"modules": [web.module()]})).add().start(wait=False)
    assert intruder.wait_exit() != 0 and "another cluster with the same name" in intruder.log, intruder.log
    node.start()
    wait_until("the tasks", lambda: [run["state"] for run in node.get("/runs")["runs"]] == ["completed"] * 3)


def test_nodes_with_different_seed_lists_wait(lab: Lab) -> None:
    web, postgres, seeds = Web(lab, hosts=20, pages=7), lab.postgres(), lab.directory / "seeds.txt"
    whole = "".join(f"{web.url(host)}\n" for host in range(web.hosts))
    seeds.write_text(whole)
    config = {"modules": [site_module("pages", start=[{"from": str(seeds)}])], "sinks": [postgres.sink()]}
    cluster = lab.cluster(3, sharded(NATS(lab), SHARDS, config))
    first, _, third = cluster.nodes
    third.stop()
    seeds.write_text(web.url())
    third.start()
    wait_balanced(cluster)
    run = first.dispatch("pages")
    wait_until("the run's reason", lambda: "definitions or seed lists" in first.run(run).get("reason", ""))
    seeds.write_text(whole)
    third.signal(signal.SIGHUP)
    check_exact(first.wait_for_run(run), web, postgres)


def test_a_crawl_waits_for_its_broker(lab: Lab) -> None:
    postgres = lab.postgres()
    cluster, broker, web = start(lab, 1, {"sinks": [postgres.sink()], "politeness": {"delay_ms": 500}})
    [node] = cluster.nodes
    run = node.dispatch("pages")
    wait_until("the first fetches", lambda: len(web.log) > 10)
    broker.stop()
    wait_until("the run's reason", lambda: "NATS" in node.run(run).get("reason", ""))
    broker.start()
    check_exact(node.wait_for_run(run), web, postgres)
    assert not web.early_requests(500)
