"""Runs that continue after a limit is raised, and block lists that differ between nodes."""

import json

import pytest
from harness import STEADY_RAFT, Cluster, wait_until
from sharding import NATS, sharded, wait_balanced
from Sinks.s3_servers import Gateway, environment
from web import Web


def limited(web, **config):
    return {"modules": [web.module()], "frontier": {"max_pages": 15}, **config}


def check_resume(web, nodes):
    """Returns the id of the completed run."""
    run = nodes[0].dispatch("pages")
    assert nodes[0].wait_for_run(run, "limited")["reason"] == "max_pages"
    for node in nodes:
        node.post(f"/runs/{run}/resume")
        assert node.wait_for_run(run, "limited")["figures"]["pages"] == len(web.log) == 15
    for node in nodes:
        node.configure({"frontier": {"max_pages": 1000}})
        node.write_config()
        node.post("/control/reload")
    nodes[0].post("/control/pause", {"scope": "module:pages"})
    assert "resumed" in nodes[-1].cli("runs", run, "--resume").stderr
    assert nodes[0].run(run)["state"] == "queued"
    assert nodes[0].request("POST", f"/runs/{run}/resume").status == 409
    nodes[0].post("/control/resume", {"scope": "module:pages"})
    ended = nodes[0].wait_for_run(run)
    assert sorted(web.url(hit.host, hit.page) for hit in web.log) == web.urls()
    assert ended["figures"]["pages"] == len(web.log) and "reason" not in ended
    return run


def local_urls(nodes):
    files = [path for node in nodes for path in node.data.rglob("items*.jsonl")]
    return sorted(json.loads(line)["url"] for path in files for line in path.read_text().splitlines())


def test_a_limited_run_continues_on_a_node(lab):
    web = Web(lab, hosts=4, pages=10)
    node = lab.node("node", limited(web)).start()
    check_resume(web, [node])
    assert local_urls([node]) == web.urls()
    node.post("/control/pause", {"scope": "node"})
    cancelled = node.dispatch("pages")
    node.post(f"/runs/{cancelled}/cancel")
    assert "cancelled" in node.cli("runs", cancelled, "--resume", check=False).stderr
    assert node.request("POST", "/runs/01900000-0000-7000-8000-000000000000/resume").status == 404


def test_a_limited_run_continues_in_its_shards(lab):
    web = Web(lab, hosts=4, pages=10)
    cluster = lab.cluster(2, sharded(NATS(lab), 4, limited(web), STEADY_RAFT))
    wait_balanced(cluster)
    check_resume(web, cluster.nodes)
    assert local_urls(cluster.nodes) == web.urls()


@pytest.mark.slow
@pytest.mark.sinks
@pytest.mark.parametrize("shards", [0, 4])
def test_a_resumed_run_continues_its_manifest(lab, shards):
    gateway, web = Gateway(lab), Web(lab, hosts=4, pages=10)
    bucket = gateway.store.bucket()
    config = limited(web, sinks=[{"type": "s3", "url": f"s3://{bucket}/{{run}}/"}], **STEADY_RAFT)
    cluster = Cluster(lab, sharded(NATS(lab), shards, config) if shards else config)
    for _ in range(2):
        cluster.add().environment = environment(gateway.endpoint)
    cluster.start()
    if shards:
        wait_balanced(cluster)
    check_resume(web, cluster.nodes)
    assert sorted(item["url"] for item in gateway.store.items(bucket)) == web.urls()


@pytest.mark.variants
def test_a_sharded_run_warns_while_block_lists_differ(lab):
    web = Web(lab, hosts=12, pages=500)
    config = {"modules": [web.module()], "politeness": {"delay_ms": 300}}
    cluster = Cluster(lab, sharded(NATS(lab), 4, config, STEADY_RAFT))

    def write(node, text):
        (node.directory / "new.txt").write_text(text)
        (node.directory / "new.txt").rename(node.directory / "blocks.txt")

    def causes():
        warnings = first.run(run)["figures"].get("warnings", [])
        return [each["cause"] for each in warnings if each["code"] == "block_lists_differ"]

    first, second = cluster.add(), cluster.add()
    for node in cluster.nodes:
        write(node, "a.example\nb.example\n" if node is first else "# Reordered\nb.example\na.example\n")
        node.configure({"frontier": {"block_lists": [node.directory / "blocks.txt"]}})
    wait_balanced(cluster.start())
    run = first.dispatch("pages")
    wait_until("pages of all hosts", lambda: first.run(run)["figures"]["pages"] > 100)
    assert not causes()
    write(second, "c.example\n")
    assert f"{first.name} / {second.name}" in wait_until("the warning", causes)[0]
    write(first, "c.example\n")
    wait_until("the warning to end", lambda: not causes())
