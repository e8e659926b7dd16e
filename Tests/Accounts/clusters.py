"""Accounts in clusters, on brokers and in the dashboard: clusters.py PATH_OF_MOCRA [--only REGEX]."""

import shutil
import subprocess
from pathlib import Path

from support import (  # isort: skip
    Client,
    Cluster,
    Config,
    Lab,
    Skip,
    base_config,
    main,
    merged,
    refusal,
    start,
    wait_until,
    write_directory,
)

from brokers import NATS, task
from sharding import sharded, wait_balanced
from walk import Victim, walk


def cluster_with(lab: Lab, config: Config | None = None) -> Cluster:
    cluster = lab.cluster(3, merged(base_config(lab), config))
    for node in cluster.nodes:
        wait_until("the new command version", lambda node=node: node.status()["command_version"] > 1)
    return cluster


def check_isolation_and_erasure(lab: Lab, cluster: Cluster) -> None:
    first, second, third = cluster.nodes
    victim = Victim(lab, first)
    walk(victim, cluster.nodes)

    url = victim.origin.url(1, "kept")
    runs = [
        Client(node, name).dispatch("pages", url, idempotency_key="daily")
        for node in (first, second)
        for name in ("acme", "zeta")
    ]
    assert runs[:2] == runs[2:] and runs[0] != runs[1]
    second.wait_for_run(runs[1])
    Client(third, "zeta").call("PUT", "/cache/cursor", {"value": "kept"})

    third.kill()
    cluster.leader()
    response = first.request("DELETE", "/accounts/acme", timeout=90)
    assert refusal(response)[0] == 503, response.body
    third.start()
    cluster.wait_healthy()
    assert wait_until("the erasure", lambda: second.call("DELETE", "/accounts/acme"), interval=1)["runs"] == 6
    for node in cluster.nodes:
        assert [run["id"] for run in node.runs()] == [runs[1]]
        assert {path.name for path in node.data.glob("runs/*")} <= {runs[1], ".removed"}
        assert Client(node, "acme").request("GET", "/cache/cursor").status == 404
        assert Client(node, "zeta").get("/cache/cursor") == {"value": "kept"}
        assert not node.get("/dlq/messages")["messages"]
    assert Client(third, "acme").dispatch("pages", url, idempotency_key="daily") != runs[0]
    why = f"/why?url={victim.page}"
    wait_until("the rows to be deleted", lambda: first.request("GET", why).status == 404, timeout=90)


def test_cluster(lab: Lab) -> None:
    check_isolation_and_erasure(lab, cluster_with(lab))


def test_sharded_cluster(lab: Lab) -> None:
    cluster = cluster_with(lab, sharded(NATS(lab), 3))
    wait_balanced(cluster)
    check_isolation_and_erasure(lab, cluster)


def test_bound_keys_wait_for_the_upgrade(lab: Lab) -> None:
    cluster = lab.cluster(1, base_config(lab) | {"raft": {"max_command_version": 1}})
    (node,), fields = cluster.nodes, {"seeds": [lab.origin().url(1)], "idempotency_key": "daily"}
    run = node.dispatch("pages", account="acme", **fields)
    assert refusal(Client(node, "acme").request("GET", "/runs")) == (503, "command_version")
    node.stop()
    node.configure({"raft": {"max_command_version": None}})
    node.start()
    wait_until("the new command version", lambda: Client(node, "acme").get("/runs"))
    assert node.dispatch("pages", account="acme", **fields) == run
    assert node.dispatch("pages", account="zeta", **fields) != run


def test_broker_tasks(lab: Lab) -> None:
    broker, origin = NATS(lab), lab.origin()
    node = lab.node("eu", merged(base_config(lab), broker.config))
    regions = {"eu": {"api": node.api}, "us": {"api": "http://127.0.0.1:1", "accounts": ["zeta"]}}
    node.configure({"node": {"region": "eu", "region_directory": write_directory(lab, regions)}})
    node.configure({"limits": {"max_accounts": 1}, "channel_config": {"nack_backoff_ms": 20}})
    start(node)
    broker.publish(
        [task("pages", origin.url(1, "foreign"), account="zeta"), task("missing", account="acme")]
        + [task("pages", origin.url(1, name), account=name) for name in ("acme", "third")]
    )
    wait_until("two dead letters", lambda: node.get("/dlq/stats")["kinds"] == {"config": 2})
    acme, zeta = Client(node, "acme"), Client(node, "zeta")
    (foreign,), (own,) = zeta.get("/dlq/messages")["messages"], acme.get("/dlq/messages")["messages"]
    assert (foreign["reason"], foreign["attempts"]) == ("region", 1) and "region us" in foreign["text"]
    path = f"/dlq/messages/{own['id']}"
    assert zeta.request("GET", path).status == 404 and acme.get(path)
    assert zeta.request("DELETE", path).status == zeta.request("POST", f"{path}/requeue").status == 409
    assert zeta.get("/dlq/stats")["kinds"] == {"config": 1}
    # The task that met limits.max_accounts has waited, and is no dead letter.
    wait_until("both local tasks", lambda: len(node.runs("state=completed")) == 2)
    assert len(node.runs()) == 2 and not origin.requests("foreign")
    assert node.call("DELETE", "/accounts/zeta") == {"runs": 0, "task_dead_letters": 1}
    assert node.get("/dlq/messages")["messages"] == [own]


def test_dashboard(lab: Lab) -> None:
    if not shutil.which("chromium"):
        raise Skip("Chromium is not installed: run scripts/bootstrap --test")
    (node,) = lab.cluster(1, base_config(lab)).nodes
    zeta = Client(node, "zeta")
    wait_until("the new command version", lambda: zeta.get("/runs"))
    origin = Victim(lab, node).origin
    origin.broken.add(origin.url(1, "own"))
    zeta.dispatch("pages", origin.url(1, "own"))
    script = Path(__file__).with_name("bound_dashboard.py")
    subprocess.run(["/usr/bin/python3", script, node.api, zeta.key], check=True, timeout=180)


if __name__ == "__main__":
    main([test for name, test in globals().items() if name.startswith("test_")])
