"""One run is spread over the shards of three nodes."""

import json
from urllib.parse import urlsplit

from harness import STEADY_RAFT, Config, Lab, Node, merged, site_module, wait_until
from sharding import NATS, STOPPED, Kafka, check_exact, sharded, wait_balanced
from web import Web

DELAY_MS = 200
RATE = 20


def test_a_crawl_survives_a_lost_disk_and_a_handover(lab: Lab) -> None:
    web, postgres = Web(lab, hosts=30, pages=60), lab.postgres()
    config = {"modules": [web.module()], "sinks": [postgres.sink()], "politeness": {"delay_ms": DELAY_MS}}
    cluster = lab.cluster(3, sharded(NATS(lab), 6, config))
    wait_balanced(cluster)
    run = cluster.nodes[0].dispatch("pages")
    wait_until(
        "all nodes to fetch", lambda: all(node.metric("mocra_fetch_requests_total") for node in cluster.nodes)
    )

    lost = cluster.named(cluster.nodes[0].wait_for_run(run, "running")["node"])
    survivor, other = cluster.others(lost)
    lost.wipe()
    wait_until("the run to name a missing shard", lambda: survivor.get("/dlq/stats").get("unavailable"))
    wait_balanced(cluster, [survivor, other])
    lost.start()
    cluster.wait_healthy()
    wait_balanced(cluster)

    assert other.stop() == STOPPED
    assert {shard["node"] for shard in survivor.get("/cluster/shards")["shards"]} == {
        survivor.name,
        lost.name,
    }
    check_exact(survivor.wait_for_run(run, timeout=120), web, postgres)
    assert not web.early_requests(DELAY_MS)
    assert len(web.log) < 1.2 * web.hosts * web.pages, "the crawl started over"
    assert "6 open, 0 moving, 0 unavailable" in survivor.cli("cluster", "status").stdout


def check_requeue_in_a_pause(nodes: list[Node], run: str, letter: Config) -> None:
    """Every node gives the refusal of the one that has the letter, and the run stays finished."""
    host = urlsplit(letter["url"]).hostname
    nodes[0].post("/control/pause", {"scope": "module:pages"})
    # This read is linearizable, so each node then knows of the pause.
    assert [node.run(run)["state"] for node in nodes] == ["completed"] * len(nodes)
    for node in nodes:
        for path, body in [
            (f"/dlq/messages/{letter['id']}/requeue", None),
            ("/dlq/requeue", {"host": host}),
            ("/dlq/requeue", {"host": host, "per_second": 1}),
        ]:
            response = node.request("POST", path, body)
            assert response.status == 409 and "paused" in response.body["error"]["message"], response
    assert nodes[0].run(run)["state"] == "completed"
    nodes[0].post("/control/resume", {"scope": "module:pages"})


def check_dead_letters(nodes: list[Node], web: Web) -> None:
    first, second, third = (nodes * 3)[:3]
    web.broken = {(host, 2) for host in range(web.hosts)}
    run = first.dispatch("pages")
    assert second.wait_for_run(run)["dead_letters"] == web.hosts
    letters = third.get("/dlq/messages")["messages"]
    assert sorted(letter["url"] for letter in letters) == sorted(web.url(*page) for page in web.broken)
    assert first.get("/dlq/stats") == {"kinds": {"parse": web.hosts}}
    for metric, total in (("mocra_runs", 1), ("mocra_dlq_messages", web.hosts)):
        wait_until(metric, lambda m=metric, n=total: sum(node.metric(m) for node in nodes) == n)
    for node in nodes:
        [found] = node.get(f"/why?url={web.url(5, 2)}")["runs"]
        [history] = found["histories"]
        assert (found["run"], history["fate"], history["reaches_start"]) == (run, "dead", True), found
        assert history["discovered_from"][history["depth"] - 1 :] == [web.url()], found
    assert len(second.get(f"/runs/{run}/logs?limit=7")["fetches"]) == 7

    if len(nodes) > 1:
        check_requeue_in_a_pause(nodes, run, letters[0])
    web.broken = set()
    first.call("DELETE", f"/dlq/messages/{letters[0]['id']}")
    assert third.run(run)["dead_letters"] == web.hosts - 1
    assert second.post("/dlq/requeue", {})["done"] == web.hosts - 1
    wait_until("the requeued pages", lambda: third.wait_for_run(run)["figures"]["ledger"]["dead"] == 1)
    assert third.run(run)["dead_letters"] == 0
    lines = [
        line for node in nodes for path in node.data.glob(f"runs/{run}/items.jsonl") for line in open(path)
    ]
    assert sorted(json.loads(line)["url"] for line in lines) == [
        u for u in web.urls() if u != letters[0]["url"]
    ]


def check_pause_and_cancel(nodes: list[Node], web: Web) -> None:
    first, second, third = nodes
    for host in web.addresses[1:]:
        first.call("PATCH", f"/frontier/{host}", {"block_secs": 3600})
    before = len(web.log)
    run = first.dispatch("pages")
    wait_until("the first host's pages", lambda: second.run(run)["figures"]["pages"] == web.pages)
    assert {hit.host for hit in web.log[before:]} == {0}
    added = [web.url(host, 1) + "?added" for host in range(web.hosts)]
    result = third.post("/frontier/urls", {"run": run, "urls": [*added, web.url(), "ftp://example.org/"]})
    assert (result["queued"], result["known"], len(result["refused"])) == (web.hosts, 1, 1), result
    for node in nodes:
        hosts = node.get("/frontier")["hosts"]
        assert sorted(host["host"] for host in hosts if host["runs"] == [run]) == sorted(web.addresses), hosts
        assert node.get(f"/frontier/{web.addresses[-1]}")["runs"] == [run]
    wait_until("the status", lambda: max(node.get("/status")["running"] for node in nodes) == 1)
    wait_until("the account", lambda: sum(node.metric("mocra_accounts_active") for node in nodes) == 1)
    second.post("/control/pause", {"scope": "module:pages"})
    assert third.wait_for_run(run, "queued")["paused"] == "module:pages"
    third.post("/control/resume", {"scope": "module:pages"})
    first.wait_for_run(run, "running")
    third.post(f"/runs/{run}/cancel")
    assert second.wait_for_run(run, "cancelled")["figures"]["ledger"]["queued"] > 0
    for host in web.addresses[1:]:
        first.call("PATCH", f"/frontier/{host}", {"reset": True})


def check_limits(nodes: list[Node], web: Web) -> None:
    first, second, third = nodes
    first.call("PUT", "/config/accounts/free", {"settings": {"frontier.max_pages": 17}})
    before = len(web.log)
    run = third.wait_for_run(first.dispatch("pages", account="free"), "limited")
    assert (run["reason"], run["figures"]["items"], len(web.log) - before) == ("max_pages", 17, 17), run

    # The blocked host keeps the run from completing, and no shard reaches the limit alone.
    first.call("PATCH", f"/frontier/{web.addresses[-1]}", {"block_secs": 3600})
    bytes_max = run["figures"]["bytes"]
    first.call("PUT", "/config/accounts/small", {"settings": {"frontier.max_bytes": bytes_max}})
    before = len(web.log)
    run = third.wait_for_run(first.dispatch("pages", account="small"), "limited")
    # The limit counts response headers, which the run's `bytes` omits.
    sent = sum(len(web.response(hit.host, hit.page)) for hit in web.log[before:])
    assert run["reason"] == "max_bytes" and sent >= bytes_max, (sent, run)
    first.call("PATCH", f"/frontier/{web.addresses[-1]}", {"reset": True})

    before = len(web.log)
    for run in [node.dispatch("paced") for node in (first, second)]:
        assert third.wait_for_run(run)["figures"]["items"] == web.hosts * web.pages
    # A slow machine can only lengthen this. A separate limit on each node would take a third of the time.
    times = [hit.time for hit in web.log[before:]]
    assert max(times) - min(times) > 0.8 * (len(times) - 1) / RATE, times


def workflow(web: Web) -> dict:
    """Fetches two pages of every host, joins them by host, and reports once a person has approved."""

    def step(key: str, url: str, **keys: object) -> dict:
        fields = {"step": {"value": key}, "title": {"css": "h1::text"}, "url": {"value": "{{page.url}}"}}
        return {"key": key, "request": {"url": url}, "fields": fields, **keys}

    root = {"key": "root", "fields": {"url": {"value": "{{page.url}}"}, "name": {"css": "h1::text"}}}
    nodes = [root] + [
        step(key, f"{web.url(host, 1)}?{key}={{{{input.name}}}}") for host, key in ((1, "a"), (2, "b"))
    ]
    nodes.append(step("both", web.url(3, 1) + "?both={{input.key}}", merge={"mode": "all"}))
    nodes.append(step("end", web.url(4, 1), merge={"mode": "end"}))
    nodes.append(step("report", web.url(5, 1), wait={"reason": "Publish?"}))
    for node in nodes[1:3]:
        node["fields"]["name"] = {"value": "{{input.name}}"}
    edges = [{"from": "root", "to": key} for key in "ab"]
    edges += [{"from": key, "to": "both", "key": "{{input.name}}"} for key in "ab"]
    edges += [{"from": "both", "to": "end", "key": "all"}, {"from": "end", "to": "report"}]
    return {
        "name": "flow",
        "start": [web.url(host) for host in range(web.hosts)],
        "nodes": nodes,
        "edges": edges,
    }


def workflow_items(nodes: list[Node]) -> list[tuple]:
    run = nodes[0].dispatch("flow")
    nodes[-1].wait_for_run(run, "suspended")
    [waiting] = nodes[0].get("/suspensions")["suspensions"]
    nodes[-1].post(f"/suspensions/{waiting['id']}/resume", {"decision": "approve"})
    nodes[0].wait_for_run(run)
    lines = [
        line for node in nodes for path in node.data.glob(f"runs/{run}/items.jsonl") for line in open(path)
    ]
    return sorted(tuple(sorted((json.loads(line) | {"_mocra_id": ""}).items())) for line in lines)


def test_runs_and_their_data_are_served_by_any_node(lab: Lab) -> None:
    web = Web(lab, hosts=12, pages=3)
    paced = merged(web.module("paced", max_inflight=2), {"options": {"rate_limit": RATE}})
    config = {
        "modules": [web.module(), paced, workflow(web)],
        "policy": {"overrides": [{"kind": "parse", "dlq": "always"}]},
    }
    cluster = lab.cluster(3, sharded(Kafka(lab), 6, config, STEADY_RAFT))
    wait_balanced(cluster)
    assert "lost with its disk" in cluster.nodes[0].log
    check_dead_letters(cluster.nodes, web)
    check_pause_and_cancel(cluster.nodes, web)
    check_limits(cluster.nodes, web)
    items = workflow_items(cluster.nodes)
    assert len(items) == 4 * web.hosts + 2

    alone = [lab.node("alone", config).start()]
    check_dead_letters(alone, web)
    assert items == workflow_items(alone)


def test_items_arrive_during_a_run_and_at_its_cancellation(lab: Lab) -> None:
    web = Web(lab, hosts=12, pages=2000)
    cluster = lab.cluster(
        1, sharded(NATS(lab), 4, {"modules": [web.module()], "politeness": {"delay_ms": 50}})
    )
    [node] = cluster.nodes
    wait_balanced(cluster)
    run = node.dispatch("pages")
    path = node.data / f"runs/{run}/items.jsonl"
    wait_until("items", lambda: path.exists() and path.read_text().count("\n") > 200)
    node.post(f"/runs/{run}/cancel")
    counted = node.wait_for_run(run, "cancelled")["figures"]["items"]
    wait_until("all counted items", lambda: path.read_text().count("\n") == counted)


def test_nodes_divide_the_delay_of_an_address(lab: Lab) -> None:
    origin, delay_ms = lab.origin("127.0.0"), 50
    seeds = [origin.url(1, pages=9).replace("127.0.0.1", f"blog{number}.localhost") for number in range(24)]
    config = {"modules": [site_module("pages", *seeds)], "politeness": {"per_address_delay_ms": delay_ms}}
    cluster = lab.cluster(3, sharded(NATS(lab), 6, config, STEADY_RAFT))
    wait_balanced(cluster)
    assert cluster.nodes[0].wait_for_run(cluster.nodes[0].dispatch("pages"))["figures"]["items"] == 24 * 9
    assert all(node.metric("mocra_fetch_requests_total") for node in cluster.nodes)
    # The nodes learn of each other within 2 s, in which they cannot send more than 120 of the 216 requests.
    # After that, a separate delay on each node would take less than half the time.
    times = [request.time for request in origin.log[130:]]
    assert max(times) - min(times) > 0.8 * (len(times) - 1) * delay_ms / 1000, times
