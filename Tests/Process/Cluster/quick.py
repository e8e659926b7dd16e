"""Three nodes with mutual TLS act as one service."""

import json
from concurrent.futures import ThreadPoolExecutor

from harness import STEADY_RAFT, Cluster, Lab, site_module, wait_until
from origin import Origin


def check_runs(cluster: Cluster, origin: Origin) -> None:
    first, second, third = cluster.nodes
    with ThreadPoolExecutor() as pool:
        ids = set(pool.map(lambda node: node.dispatch("pages", idempotency_key="once"), cluster.nodes))
    assert len(ids) == 1, ids
    [run] = ids
    for node in cluster.nodes:
        assert node.wait_for_run(run)["figures"]["items"] == 5
        assert [listed["id"] for listed in node.runs()] == [run]
    assert sorted(request.url for request in origin.log) == origin.urls(1, pages=5)

    origin.hold("held")
    run = first.dispatch("pages", seeds=[origin.url(1, "held", 5)])
    owner = cluster.named(second.wait_for_run(run, "running")["node"])
    cluster.others(owner)[0].post(f"/runs/{run}/cancel")
    third.wait_for_run(run, "cancelled")
    assert first.request("POST", f"/runs/{run}/cancel").status == 409
    origin.release("held")


def check_pause_and_settings(cluster: Cluster, origin: Origin) -> None:
    first, second, third = cluster.nodes
    first.post("/control/pause", {"scope": "module:pages"})
    settings = {"settings": {"frontier.max_pages": 2}}
    version = second.request("PUT", "/config/accounts/free", settings).headers["ETag"]
    assert third.request("GET", "/config/accounts/free").headers["ETag"] == version
    assert first.request("PUT", "/config/accounts/free", settings, {"If-Match": version}).status == 200
    assert third.request("PUT", "/config/accounts/free", settings, {"If-Match": version}).status == 412

    run = second.dispatch("pages", account="free", seeds=[origin.url(1, "free", 9)])
    waiting = third.run(run)
    assert (waiting["state"], waiting.get("paused")) == ("queued", "module:pages"), waiting
    assert not origin.requests("free")
    third.post("/control/resume", {"scope": "module:pages"})
    first.wait_for_run(run, "limited")
    assert len(origin.requests("free")) == 2


def check_cache(cluster: Cluster) -> None:
    first, second, third = cluster.nodes
    first.call("PUT", "/cache/token", {"value": "a"})
    assert second.get("/cache/token")["value"] == "a"
    swap = {"expected": "a", "value": "b"}
    swaps = [node.post("/cache/token/compare-and-set", swap)["swapped"] for node in (third, first)]
    assert swaps == [True, False]
    second.call("DELETE", "/cache/token")
    assert third.request("GET", "/cache/token").status == 404
    with ThreadPoolExecutor(9) as pool:
        counts = pool.map(lambda node: node.post("/cache/count/increment", {})["value"], cluster.nodes * 6)
        assert sorted(counts) == list(range(1, 19))
    first.call("PUT", "/cache/brief", {"value": "a", "ttl_secs": 1})
    wait_until("the value to expire", lambda: second.request("GET", "/cache/brief").status == 404)


def check_dead_letters(cluster: Cluster, origin: Origin) -> None:
    origin.broken.add(broken := origin.url(1, "broken", 3, page=2))
    run = cluster.nodes[0].dispatch("pages", seeds=[origin.url(1, "broken", 3)])
    first, second = cluster.others(cluster.named(cluster.nodes[0].wait_for_run(run)["node"]))
    [letter] = first.get("/dlq/messages")["messages"]
    assert (letter["url"], letter["run"]) == (broken, run), letter
    assert second.get("/dlq/stats")["kinds"] == {"parse": 1}
    origin.broken.clear()
    second.post(f"/dlq/messages/{letter['id']}/requeue")
    assert first.request("POST", f"/dlq/messages/{letter['id']}/requeue").status == 409
    wait_until("the requeued page's item", lambda: first.run(run)["figures"]["items"] == 3)
    assert first.get("/dlq/messages")["messages"] == []


def check_status(cluster: Cluster) -> None:
    leader = cluster.leader()
    follower = cluster.others(leader)[0]
    follower.cli("cluster", "wait-healthy", "--nodes", 3)
    follower.cli("cluster", "ping")
    assert json.loads(follower.cli("cluster", "status", "--json").stdout)["leader"] == leader.name
    assert follower.get("/cluster/leader")["address"] == leader.raft_address
    assert follower.get("/status")["raft"]["cluster_id"] == leader.status()["cluster_id"]
    assert follower.get("/health")["components"]["raft"]["status"] == "up"
    assert [node.metric("mocra_raft_is_leader") for node in (leader, follower)] == [1, 0]
    assert follower.cli("cluster", "init", check=False).returncode != 0


def test_every_route_works_through_any_node(lab: Lab) -> None:
    origin = lab.origin()
    config = {"modules": [site_module("pages", origin.url(1, pages=5))]}
    config |= {"policy": {"overrides": [{"kind": "parse", "dlq": "always"}]}}
    cluster = lab.cluster(3, config | STEADY_RAFT, tls=True)
    check_status(cluster)
    check_runs(cluster, origin)
    check_pause_and_settings(cluster, origin)
    check_cache(cluster)
    check_dead_letters(cluster, origin)


def test_cron_lock_and_rate_limit_hold_across_nodes(lab: Lab) -> None:
    origin, rate = lab.origin(), 5
    hosts = [f"{origin.network}.{host}" for host in (1, 2, 3)]
    modules = [
        site_module("locked", origin.url(1), options={"lock": True, "hosts": hosts}),
        site_module("paced", origin.url(1), options={"rate_limit": rate, "hosts": hosts}),
        site_module("tick", origin.url(4, "tick"), cron="*/2 * * * * *"),
    ]
    cluster = lab.cluster(3, {"modules": modules} | STEADY_RAFT, tls=True)
    first = cluster.nodes[0]

    def dispatch_everywhere(module: str, pages: int) -> list[str]:
        nodes = enumerate(cluster.nodes, start=1)
        return [node.dispatch(module, seeds=[origin.url(host, module, pages)]) for host, node in nodes]

    origin.hold("locked")
    locked = dispatch_everywhere("locked", 3)
    wait_until("the first locked run", lambda: origin.requests("locked"))
    assert sorted(first.run(run)["state"] for run in locked)[:2] == ["queued", "queued"]
    origin.release("locked")
    for run in locked:
        first.wait_for_run(run)
    order = [request.url.split("/")[2] for request in origin.requests("locked")]
    assert order == sorted(order, key=order.index) and len(order) == 9, f"the runs overlapped: {order}"

    for run in dispatch_everywhere("paced", 5):
        first.wait_for_run(run)
    # A slow machine can only lengthen this. Three independent limits would take a third of the time.
    times = [request.time for request in origin.requests("paced")]
    assert len(times) == 15 and times[-1] - times[0] > 0.7 * 14 / rate, times

    wait_until("three cron runs", lambda: len(origin.requests("tick")) >= 3)
    fetches, runs = len(origin.requests("tick")), first.runs("module=tick")
    assert fetches <= len({run["idempotency_key"] for run in runs}) == len(runs), runs


def test_leader_failure_and_loss_of_quorum(lab: Lab) -> None:
    origin, postgres = lab.origin(), lab.postgres()
    config = {"modules": [site_module("pages", origin.url(1, pages=7))], "sinks": [postgres.sink()]}
    cluster = lab.cluster(3, config, tls=True)
    origin.hold("site")
    run = cluster.nodes[0].dispatch("pages")
    wait_until("the first page's item", postgres.items)
    owner = cluster.named(cluster.nodes[0].run(run)["node"])
    survivor, other = cluster.others(owner)
    if cluster.leader() is not owner:
        survivor.cli("cluster", "transfer", owner.name)
    wait_until("the transfer", lambda: cluster.leader() is owner)
    survivor.call("PUT", "/cache/kept", {"value": "1"})

    owner.kill()
    origin.release("site")
    assert survivor.wait_for_run(run)["node"] != owner.name
    assert [request.url for request in origin.log].count(origin.url(1, pages=7)) >= 2
    assert sorted(item["url"] for item in postgres.items()) == origin.urls(1, pages=7)

    other.kill()
    for method, path, body in [
        ("POST", "/tasks/dispatch", {"module": "pages"}),
        ("PUT", "/cache/refused", {"value": "1"}),
        ("GET", "/cache/kept", None),
    ]:
        response = survivor.request(method, path, body)
        assert response.status == 503 and response.body["error"]["message"], response
    wait_until("/ready to fail", lambda: survivor.request("GET", "/ready").status == 503)
    owner.start()
    assert wait_until("the quorum", lambda: owner.get("/cache/kept"))["value"] == "1"
