"""A node that loses its broker, its disk or a module version gives its work to the others."""

import json
import signal
import subprocess
import time

import pytest
from harness import Cluster, Config, Lab, Node, wait_until
from relay import Relay
from sharding import NATS, check_exact, sharded, wait_balanced
from web import Web

pytestmark = pytest.mark.cluster

SHARDS = 6
FULL_DISK = {"store": {"disk_reserve": 1 << 40}}


def relayed(lab: Lab, broker: NATS, config: Config) -> tuple[Cluster, dict[Node, Relay]]:
    """Three nodes, each with its own way to the broker."""
    cluster = Cluster(lab, config)
    relays = {cluster.add(): Relay(lab, broker.port) for _ in range(3)}
    for node, relay in relays.items():
        node.configure({"channel_config": {"nats": {"url": f"nats://127.0.0.1:{relay.port}"}}})
    return cluster.start(), relays


def hold(node: Node, web: Web, seconds: int | None) -> None:
    """Keeps the run from ending, by blocking its last host."""
    order = {"block_secs": seconds} if seconds else {"reset": True}
    node.call("PATCH", f"/frontier/{web.addresses[-1]}", order)


def member(node: Node, name: str) -> Config:
    return next(each for each in node.status()["nodes"] if each["name"] == name)


@pytest.mark.variants
def test_a_crawl_finishes_without_a_node_that_lost_the_broker(lab: Lab) -> None:
    web, broker, postgres = Web(lab, hosts=20, pages=15), NATS(lab), lab.postgres()
    config = {"modules": [web.module()], "sinks": [postgres.sink()], "politeness": {"delay_ms": 400}}
    cluster, relays = relayed(lab, broker, sharded(broker, SHARDS, config))
    first, second, lost = cluster.nodes
    wait_balanced(cluster)
    run = first.dispatch("pages")
    wait_until("the first fetches", lambda: len(web.log) > 30)
    relays[lost].cut()
    started = time.monotonic()
    wait_balanced(cluster, [first, second])
    print(f"  its shards moved after {time.monotonic() - started:.1f} s; a lease lasts 3 s")
    for node in (first, lost):
        shown = member(node, lost.name)
        assert shown["fault"] == "broker" and shown["live"] and not shown["healthy"], shown
        assert node.get("/health")["status"] == "degraded"
    assert "broker fault" in first.cli("cluster", "status").stdout
    waited = first.cli("cluster", "wait-healthy", "--timeout", 0, check=False)
    assert waited.returncode == 1 and f"{lost.name} (broker fault)" in waited.stderr, waited
    wait_until("/ready to fail", lambda: lost.request("GET", "/ready").status == 503)
    assert lost.metric("mocra_cluster_node_fault") == 1
    check_exact(first.wait_for_run(run), web, postgres)
    assert not web.early_requests(400)
    relays[lost].heal()
    cluster.wait_healthy()
    wait_balanced(cluster)


@pytest.mark.slow
def test_a_crawl_finishes_without_a_node_that_may_not_write(lab: Lab) -> None:
    web, broker, postgres = Web(lab, hosts=20, pages=7), NATS(lab), lab.postgres()
    denied = {"publish": {"deny": ["test.journal.>"]}}
    users = [{"user": "a", "password": "p"}, {"user": "b", "password": "p", "permissions": denied}]
    settings = lab.directory / "nats.conf"
    settings.write_text(json.dumps({"authorization": {"users": users}, "no_auth_user": "a"}))
    broker.stop()
    broker.process = subprocess.Popen([*broker.process.args, "-c", settings])
    (password := lab.directory / "password").touch(0o600)
    password.write_text("p")
    config = {"modules": [web.module()], "sinks": [postgres.sink()]}
    cluster = lab.cluster(1, sharded(broker, SHARDS, config))
    first, second = cluster.nodes[0], cluster.add()
    second.configure({"channel_config": {"nats": {"username": "b", "password_file": password}}})
    second.start()
    wait_until("its fault", lambda: any(each.get("fault") for each in first.status()["nodes"]), 120)
    wait_balanced(cluster, [first])
    check_exact(first.wait_for_run(first.dispatch("pages")), web, postgres)
    assert member(first, second.name)["fault"] == "broker"


@pytest.mark.slow
def test_nothing_moves_while_all_nodes_lack_the_broker(lab: Lab) -> None:
    web, broker, postgres = Web(lab, hosts=20, pages=7), NATS(lab), lab.postgres()
    config = {"modules": [web.module()], "sinks": [postgres.sink()], "politeness": {"delay_ms": 400}}
    # Long enough for every node to reconnect before the first one counts as proven.
    cluster = lab.cluster(3, sharded(broker, SHARDS, config, {"raft": {"lease_ms": 10_000}}))
    first = cluster.nodes[0]
    wait_balanced(cluster)
    run = first.dispatch("pages")
    wait_until("the first fetches", lambda: len(web.log) > 10)
    handovers = first.status()["handovers"]
    broker.stop()
    wait_until("the faults", lambda: all(each.get("fault") for each in first.status()["nodes"]))
    assert "is unavailable" in first.run(run)["reason"]
    broker.start()
    check_exact(first.wait_for_run(run), web, postgres)
    cluster.wait_healthy()
    assert first.status()["handovers"] == handovers


@pytest.mark.slow
def test_a_run_leaves_a_node_that_lost_its_broker_sink(lab: Lab) -> None:
    web, broker = Web(lab, hosts=1, pages=30), NATS(lab)
    config = broker.config | {"modules": [web.module()], "politeness": {"delay_ms": 100}}
    cluster, relays = relayed(lab, broker, config)
    run = cluster.nodes[0].dispatch("pages")
    wait_until("the first fetches", lambda: len(web.log) > 3)
    lost = cluster.named(cluster.nodes[0].run(run)["node"])
    relays[lost].cut()
    finished = cluster.others(lost)[0].wait_for_run(run)
    assert finished["node"] != lost.name and finished["figures"]["items"] == web.pages, finished
    assert "begins again on another node" in lost.log and not web.early_requests(100)


@pytest.mark.slow
def test_a_node_without_disk_space_gives_up_its_runs(lab: Lab) -> None:
    web = Web(lab, hosts=1, pages=30)
    cluster = lab.cluster(3, {"modules": [web.module()], "politeness": {"delay_ms": 200}})
    run = cluster.nodes[0].dispatch("pages")
    wait_until("the first fetches", lambda: len(web.log) > 3)
    full = cluster.named(cluster.nodes[0].run(run)["node"])
    hold(full, web, 3600)
    reload(full, FULL_DISK)
    other = cluster.others(full)[0]
    wait_until("the run to move", lambda: other.run(run).get("node") not in (None, full.name))
    assert member(other, full.name)["fault"] == "disk"
    for node in cluster.nodes:
        hold(node, web, None)
    assert other.wait_for_run(run)["figures"]["items"] == web.pages


@pytest.mark.slow
def test_a_rolling_module_upgrade_does_not_stall_a_run(lab: Lab) -> None:
    web, postgres = Web(lab, hosts=20, pages=15), lab.postgres()
    config = {"modules": [web.module()], "sinks": [postgres.sink()], "politeness": {"delay_ms": 300}}
    cluster = lab.cluster(3, sharded(NATS(lab), SHARDS, config))
    first, second, third = cluster.nodes
    wait_balanced(cluster)
    hold(first, web, 3600)
    run = first.dispatch("pages")
    wait_until("the first fetches", lambda: len(web.log) > 10)
    first.stop()
    first.configure({"modules": [web.module(version=2)]})
    first.start().cli("cluster", "wait-healthy")
    reload(second, {"modules": [web.module(version=2)]})
    wait_balanced(cluster, [third])
    status = first.cli("cluster", "status").stdout
    assert "takes no shards while other nodes have the module version" in status
    wait_until("most pages", lambda: first.run(run)["figures"]["ledger"]["queued"] <= web.pages)
    wait_until("no shard to wait", lambda: not first.run(run).get("reason"))
    assert not first.run(run)["figures"].get("warnings")
    third.stop()
    third.configure({"modules": [web.module(version=2)]})
    third.start()
    wait_balanced(cluster)
    hold(first, web, None)
    finished = first.wait_for_run(run)
    check_exact(finished, web, postgres)
    assert [warning["code"] for warning in finished["figures"]["warnings"]] == ["module_changed"]


def reload(node: Node, config: Config) -> None:
    node.configure(config)
    node.write_config()
    node.signal(signal.SIGHUP)
