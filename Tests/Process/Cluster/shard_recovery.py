"""What must hold when shards move to a new node, or a cluster is restored from a backup."""

import csv
import shutil

import pytest
from harness import Lab, wait_until
from sharding import NATS, NATSClient, NATSCluster, sharded, wait_balanced
from web import Web

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


def test_blocks_and_overrides_follow_their_shards(lab: Lab) -> None:
    web = Web(lab, hosts=12, pages=1)
    web.busy, blocked, free = {0, 1, 2, 3}, {4, 5, 6, 7}, {8, 9, 10, 11}
    cluster = lab.cluster(1, sharded(NATS(lab), 4, {"modules": [web.module()]}))
    [old] = cluster.nodes
    wait_balanced(cluster)
    for host in blocked:
        old.call("PATCH", f"/frontier/{web.addresses[host]}", {"block_secs": 3600})
    run = old.dispatch("pages", seeds=[web.url(host) for host in web.busy])
    wait_until("the 429 responses", lambda: old.run(run)["figures"]["retries"] == len(web.busy))
    old.post(f"/runs/{run}/cancel")
    old.wait_for_run(run, "cancelled")

    new = cluster.add().start()
    cluster.wait_healthy()
    wait_balanced(cluster)
    before = len(web.log)
    run = new.dispatch("pages", seeds=web.urls())

    def has_settled() -> bool:
        figures = new.run(run)["figures"]
        return figures["ledger"]["discovered"] == web.hosts and figures["items"] >= len(free)

    wait_until("the other hosts' pages", has_settled)
    assert {hit.host for hit in web.log[before:]} == free


def test_concurrent_runs_share_each_delay_through_a_handover(lab: Lab) -> None:
    web = Web(lab, hosts=12, pages=15)
    config = {"modules": [web.module("one"), web.module("two")], "politeness": {"delay_ms": 300}}
    cluster = lab.cluster(3, sharded(NATS(lab), 6, config))
    wait_balanced(cluster)
    first, second, third = cluster.nodes
    runs = [first.dispatch("one"), second.dispatch("two")]
    wait_until("pages of both runs", lambda: all(first.run(run)["figures"]["pages"] for run in runs))
    third.stop()
    for run in runs:
        assert first.wait_for_run(run)["figures"]["items"] == web.hosts * web.pages
    assert not web.early_requests(300)


def test_a_restored_cluster_resumes_from_its_journals(lab: Lab) -> None:
    web, archive = Web(lab, hosts=12, pages=20), lab.directory / "backup.tar.zst"
    sinks = [{"type": kind, "path": lab.directory / f"{{run}}.{kind}"} for kind in ("csv", "jsonl")]
    config = {"modules": [web.module()], "sinks": sinks, "politeness": {"delay_ms": 500}}
    [node] = lab.cluster(1, sharded(NATS(lab), 4, config)).nodes
    run = node.dispatch("pages")
    surviving, lost = lab.directory / f"{run}.csv", lab.directory / f"{run}.jsonl"
    wait_until("the first fetches", lambda: len(web.log) > 10)
    lab.mocra("backup", "snapshot", "--data-dir", node.data, "--output", archive)
    before = len(web.log)
    wait_until("fetches after the backup", lambda: len(web.log) > before + 40)
    node.stop()
    lost.unlink()
    node.start()
    wait_until("the warning", lambda: "was moved, deleted or shortened" in node.log)
    node.wipe()
    lab.mocra("restore", archive, "--data-dir", node.data)
    lab.mocra("cluster", "recover", "--force", "--data-dir", node.data)
    assert node.start().wait_for_run(run)["figures"]["items"] == web.hosts * web.pages
    with open(surviving) as file:
        assert sorted({row["_mocra_id"]: row["url"] for row in csv.DictReader(file)}.values()) == web.urls()
    assert not web.early_requests(500)


@pytest.mark.parametrize("has_shards", [False, True])
def test_a_run_goes_on_after_its_open_file_is_rotated(lab: Lab, has_shards: bool) -> None:
    web, sinks = Web(lab, hosts=4, pages=10), [{"type": "jsonl", "path": lab.directory / "{run}.jsonl"}]
    config = {"modules": [web.module()], "sinks": sinks, "store": {"restart_outputs": True}}
    config["politeness"] = {"delay_ms": 1000}
    if has_shards:
        [node] = lab.cluster(1, sharded(NATS(lab), 2, config)).nodes
    else:
        node = lab.node("node", config).start()
    run = node.dispatch("pages")
    path, others = lab.directory / f"{run}.jsonl", "mine\n" * 10_000 * has_shards
    wait_until("a row", lambda: path.exists() and path.stat().st_size)
    old = path.rename(lab.directory / "old")
    with path.open("a") as file:
        file.write(others)
    node.wait_for_run(run)
    new = path.read_text()
    assert others in new and '"url"' in new
    assert all(f'"{url}"' in old.read_text() + new for url in web.urls())


def test_a_replicated_journal_survives_a_snapshot_and_broker_restarts(lab: Lab) -> None:
    web, broker = Web(lab, hosts=100, pages=100), NATSCluster(lab, "127.0.0.1")
    cluster = lab.cluster(1, sharded(broker, 1, {"modules": [web.module()]}))
    [node] = cluster.nodes
    run = node.dispatch("pages")
    node.wait_for_run(run, timeout=300)

    def is_trimmed() -> bool:
        with NATSClient(broker.ports[0][0]) as client:
            return client.request("$JS.API.STREAM.INFO.test_journal_0", b"")["state"]["first_seq"] > 1

    wait_until("a snapshot", lambda: "upgrade the NATS servers" in node.log or is_trimmed())
    node.stop()
    for _ in broker.ports:
        broker.stop()
    broker.start()
    shutil.rmtree(node.data / "shard-cache")
    node.start()
    wait_balanced(cluster)
    assert node.get(f"/why?url={web.url(99, 99)}")["runs"][0]["histories"][0]["fate"] == "done"
