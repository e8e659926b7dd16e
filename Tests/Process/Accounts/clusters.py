"""Accounts in clusters, on brokers and in the dashboard."""

import os
import shutil
import subprocess
from pathlib import Path

from Accounts.support import (  # isort: skip
    KEY,
    Client,
    Cluster,
    Config,
    Lab,
    Node,
    Skip,
    base_config,
    merged,
    refusal,
    site_module,
    start,
    wait_until,
    write_directory,
)

import pytest
from Accounts import sharing
from Accounts.walk import Victim, walk
from Queues.brokers import NATS, task
from sharding import sharded, wait_balanced

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

# A node would refuse this variable.
PICTURES = os.environ.pop("MOCRA_PICTURES", "")


def cluster_with(lab: Lab, config: Config | None = None) -> Cluster:
    return lab.cluster(3, merged(base_config(lab), config))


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


def member_with(lab: Lab, *configs: Config) -> Node:
    """The only node of a cluster."""
    (node,) = lab.cluster(1, merged(sharing.config(lab), *configs)).nodes
    node.wait_for_run(node.dispatch("pages", seeds=[lab.origin().url(1)]))
    return node


def test_locks_and_history(lab: Lab) -> None:
    for config in ({}, sharded(NATS(lab), 2)):
        node = member_with(lab, config)
        sharing.check_history(lab, node)
        sharing.check_locks(lab, node)
        node.kill()


def test_run_slots(lab: Lab) -> None:
    sharing.check_turns(lab, member_with(lab, sharing.TWO_SLOTS))


def test_run_queue(lab: Lab) -> None:
    sharing.check_shedding(lab, member_with(lab, sharing.SHEDDING))


def test_latest_items(lab: Lab) -> None:
    for config in ({}, sharded(NATS(lab), 3)):
        cluster = cluster_with(lab, config)
        sharing.check_latest_items(lab, cluster.nodes)
        for node in cluster.nodes:
            node.kill()


def test_finished_jobs_drop_their_urls(lab: Lab) -> None:
    node, url = member_with(lab), lab.origin().url(1)
    acme, zeta = Client(node, "acme"), Client(node, "zeta")
    kept = node.wait_for_run(zeta.call("POST", "/v2/batch/scrape", {"urls": [url]})["id"])["id"]
    node.post("/control/pause", {"scope": "module:scrape-api"})
    # Together they exceed the 64 MiB of finished runs.
    urls = [f"{url}?{number}={'x' * 7900}" for number in range(128)]
    jobs = []
    for _ in range(70):
        jobs.append(acme.call("POST", "/v2/batch/scrape", {"urls": urls})["id"])
        acme.call("DELETE", f"/v2/batch/scrape/{jobs[-1]}")
    assert len(zeta.get(f"/v2/batch/scrape/{kept}")["data"]) == 1
    assert acme.get(f"/v2/batch/scrape/{jobs[0]}")["status"] == "cancelled"


def test_finished_runs_drop_most_seeds_and_still_resume(lab: Lab) -> None:
    node, origin = member_with(lab), lab.origin()
    seeds = [origin.url(1, f"site{number}") for number in range(100)] + [origin.url(2, "last", 3)]
    origin.broken.add(seeds[-1])
    run = node.wait_for_run(node.dispatch("pages", seeds=seeds))
    assert (run["task"]["seeds"], run["dead_letters"]) == (seeds[:100], 1)
    origin.broken.clear()
    node.post("/dlq/requeue", {})
    # The last seed's host is still in scope.
    wait_until("the last seed's links", lambda: node.run(run["id"])["figures"]["items"] == 103)


def test_eviction_and_erasure_of_sharded_runs(lab: Lab) -> None:
    node, url = member_with(lab, sharded(NATS(lab), 2)), lab.origin().url(1)
    acme, zeta = Client(node, "acme"), Client(node, "zeta")
    kept, evicted = (node.wait_for_run(client.dispatch("pages", url))["id"] for client in (zeta, acme))
    node.post("/control/pause", {"scope": "module:pages"})
    seeds = [f"{url}?{number}={'x' * 7900}" for number in range(100)]
    for _ in range(90):
        acme.call("POST", f"/runs/{acme.dispatch('pages', *seeds)}/cancel")
    assert node.request("GET", f"/runs/{evicted}").status == 404
    is_kept = zeta.request("GET", f"/runs/{kept}").status == 200
    runs = node.data / "runs"
    assert (runs / evicted / "items.jsonl").exists()
    known = len(acme.get("/runs")["runs"])
    erased = node.call("DELETE", "/accounts/acme")["runs"]
    assert (is_kept, (runs / evicted).exists(), erased) == (True, False, known + 1)
    assert (runs / kept / "items.jsonl").exists() and 'the last from account "acme"' in node.log

    # Earlier releases did not record the account. That matters only once the cluster has forgotten the run.
    (runs / kept / "account").unlink()
    node.call("DELETE", "/accounts/acme")
    shutil.copytree(runs / kept, runs / evicted)
    response = node.request("DELETE", "/accounts/acme")
    assert refusal(response) == (503, "erase_incomplete") and evicted in response.body["error"]["message"]
    shutil.rmtree(runs / evicted)
    assert node.call("DELETE", "/accounts/zeta")["runs"] == 1 and not (runs / kept).exists()


def test_cache_capacity_and_disk_space(lab: Lab) -> None:
    config = merged(base_config(lab), sharing.QUOTAS, {"cache": {"backend": "raft_rocksdb"}})
    (node,) = lab.cluster(1, config).nodes
    sharing.check_storage_quota(lab, node)
    sharing.check_cache_quota(node)


def test_a_full_account_holds_up_no_broker_task(lab: Lab) -> None:
    broker, origin = NATS(lab), lab.origin()
    node = start(lab.node("node", merged(base_config(lab), broker.config, sharing.QUOTAS)))
    sharing.fill_storage(node, origin.url(1, pages=50))
    broker.publish([task("pages", origin.url(1, name), account=name) for name in ("acme", "zeta")])
    wait_until("the dead letter", lambda: node.get("/dlq/stats")["kinds"] == {"config": 1})
    wait_until("the other account's run", lambda: node.runs("state=completed"))
    assert not origin.requests("acme")


def test_erasing_invalid_tasks(lab: Lab) -> None:
    broker = NATS(lab)
    node = start(lab.node("node", merged(base_config(lab), broker.config)))
    broker.publish([task("pages", account=name, priority="high") for name in ("acme", "zeta")])
    wait_until("two dead letters", lambda: node.get("/dlq/stats")["kinds"] == {"decode": 2})
    (kept,) = Client(node, "zeta").get("/dlq/messages")["messages"]
    assert node.call("DELETE", "/accounts/acme") == {"runs": 0, "task_dead_letters": 1}
    node.stop()
    assert start(node).get("/dlq/messages")["messages"] == [kept]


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


def test_run_page(lab: Lab) -> None:
    """Set MOCRA_PICTURES to a directory for screenshots."""
    if not shutil.which("chromium"):
        raise Skip("Chromium is not installed: run scripts/bootstrap --test")
    config, origin, markup = sharing.config(lab), lab.origin(), "<img src=x>"
    shop = site_module("shop", origin.url(1, "shop", 7), changes=True)
    shop["nodes"][0]["fields"] |= {markup: {"value": "<b>bold</b>"}, "links": {"css": "a", "type": "list"}}
    shop["nodes"][0]["follow"].append("css:.missing")
    node = start(lab.node("node", config | {"modules": [*config["modules"], shop]}))
    origin.broken.add(origin.url(1, "shop", 7, 6))
    run = node.wait_for_run(node.dispatch("shop", account=markup))["id"]
    node.call("PUT", "/config/accounts/zeta", {"settings": {"politeness.delay_ms": 600_000}})
    node.dispatch("watched", account="zeta", seeds=[origin.url(2, "slow", 3)])
    script = Path(__file__).with_name("run_page.py")
    environment = os.environ | {"RUN": run, "URL": origin.url(1, "shop", 7, 6)}
    command = ["/usr/bin/python3", script, node.api, KEY, *([PICTURES] if PICTURES else [])]
    subprocess.run(command, check=True, timeout=180, env=environment)
