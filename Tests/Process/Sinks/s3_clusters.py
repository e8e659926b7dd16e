"""S3 output through failovers, crashes and cancellations in a cluster."""

import json
import re
import threading
import time

import pytest
from harness import STEADY_RAFT, Cluster, Lab, site_module, wait_until
from Jobs.support import Fleet, allow_all
from serving import Reply
from sharding import NATS, STOPPED, sharded, wait_balanced
from Sinks.s3_servers import Gateway, environment, error, require
from web import Web

pytestmark = [pytest.mark.slow, pytest.mark.sinks]


def test_failover_keeps_parts_and_gives_repeats_one_id(lab: Lab) -> None:
    gateway, origin = Gateway(lab), lab.origin()
    store, bucket, origin.delay = gateway.store, gateway.store.bucket(), 0.1
    config = {
        "politeness": {"per_host_concurrency": 1},
        "modules": [site_module("pages", origin.url(1, pages=60))],
        "sinks": [{"type": "s3", "url": f"s3://{bucket}/", "rotate_ms": 300}],
    }
    cluster = Cluster(lab, config)
    for _ in range(3):
        cluster.add().environment = environment(gateway.endpoint)
    cluster.start()
    run = cluster.nodes[0].dispatch("pages")
    wait_until("some parts", lambda: len(store.keys(bucket)) >= 3)
    lost = cluster.named(cluster.nodes[0].run(run)["node"])
    lost.wipe()
    before, origin.delay = {key: store.get(bucket, key) for key in store.keys(bucket)}, 0
    cluster.others(lost)[0].wait_for_run(run, timeout=120)
    assert all(store.get(bucket, key) == data for key, data in before.items()), "a part has changed"
    items = store.items(bucket)
    distinct = {(item["url"], item["_mocra_id"]) for item in items}
    assert len(items) > 60 and sorted(url for url, _ in distinct) == sorted(origin.urls(1, pages=60))


def test_a_node_finishes_its_sharded_output_after_the_run_has_completed(lab: Lab) -> None:
    require("pyarrow")
    import pyarrow.parquet

    gateway, web = Gateway(lab), Web(lab, hosts=12, pages=20)
    store, bucket = gateway.store, gateway.store.bucket()
    sinks = [{"type": "parquet", "path": "out/{run}.parquet"}]
    keys = ["{run}/pages.warc", "{run}/items.jsonl", "{run}/items-more.jsonl"]
    sinks += [{"type": "s3", "url": f"s3://{bucket}/{key}"} for key in keys]
    config = {"modules": [web.module()], "sinks": sinks, "politeness": {"delay_ms": 300}}
    cluster = Cluster(lab, sharded(NATS(lab), 3, config))
    for _ in range(3):
        cluster.add().environment = environment(gateway.endpoint)
    wait_balanced(cluster.start())
    run = cluster.nodes[0].dispatch("pages")
    wait_until("half of the pages", lambda: len(web.log) > 140)
    lost = max(cluster.nodes, key=lambda node: node.metric("mocra_fetch_requests_total") or 0)
    lost.kill()
    cluster.others(lost)[0].wait_for_run(run, timeout=120)
    [waiting] = lost.data.glob("runs/*/s3-*/*.warc")
    lost.start()

    def listed(name: str) -> list[str]:
        manifest = json.loads(store.get(bucket, f"{run}/_{name}.manifest.json"))
        return [part["key"] for part in manifest["parts"]]

    wait_until("the WARC part in the manifest", lambda: f"{run}/{waiting.name}" in listed("pages.warc"))
    files = [path for node in cluster.nodes for path in (node.directory / "out").iterdir()]
    assert {path.suffix for path in files} == {".parquet"}, files
    found = {row["url"] for path in files for row in pyarrow.parquet.read_table(path).to_pylist()}
    assert sorted(found) == web.urls()
    assert listed("items.jsonl") and not any("more" in key for key in listed("items.jsonl"))


def test_a_cancelled_sharded_run_uploads_its_parts_or_says_so(lab: Lab) -> None:
    gateway, web = Gateway(lab), Web(lab, hosts=4, pages=500)
    bucket = gateway.store.bucket()
    sink = {"type": "s3", "url": f"s3://{bucket}/{{run}}/", "retry_max_ms": 200}
    config = {"modules": [web.module()], "sinks": [sink]}
    cluster = Cluster(lab, sharded(NATS(lab), 2, config, {"politeness": {"delay_ms": 150}}))
    node = cluster.add()
    node.environment = environment(gateway.endpoint)
    wait_balanced(cluster.start())

    def cancel_during_outage() -> tuple[str, list[str]]:
        run, count = node.dispatch("pages"), len(web.log)
        wait_until("some pages", lambda: len(web.log) > count + 60)
        gateway.fault = lambda _: error(503, "SlowDown")
        node.post(f"/runs/{run}/cancel")
        return run, node.wait_for_run(run, "cancelled")["figures"]["notices"]

    run, notices = cancel_during_outage()
    assert "may not be delivered" in str(notices), notices
    wait_until("the warning", lambda: "the data that was not uploaded is in" in node.log)

    gateway.fault = None
    run, _ = cancel_during_outage()
    gateway.fault = None
    wait_until("the last part", lambda: gateway.store.keys(bucket, run))


@pytest.mark.parametrize("part_bytes", ["128MB", "2kB"])
def test_a_stopping_shard_does_not_wait_for_a_store_that_is_down(lab: Lab, part_bytes: str) -> None:
    """Small parts have filled the spool before the stop. With large ones, it starts the first upload."""
    gateway, web = Gateway(lab), Web(lab, hosts=4, pages=40)
    store, bucket = gateway.store, gateway.store.bucket()
    sinks = [
        {"type": "s3", "url": f"s3://{bucket}/{name}/a.{name}", "rotate_bytes": part_bytes}
        for name in ("jsonl", "warc")
    ]
    config = {"modules": [web.module()], "sinks": sinks, "politeness": {"delay_ms": 150}}
    # A short lease would end the wait too.
    cluster = Cluster(lab, sharded(NATS(lab), 2, config, STEADY_RAFT))
    node = cluster.add()
    node.environment = environment(gateway.endpoint)
    wait_balanced(cluster.start())
    gateway.fault = lambda call: error(503, "SlowDown") if call.method == "PUT" else gateway.forward(call)
    run = node.dispatch("pages")
    wait_until("pages or a pause", lambda: len(web.log) > 30 or "retrying" in node.log)
    assert node.stop() == STOPPED
    waits = [int(ms) for ms in re.findall(r"is closed, after (\d+) ms", node.log)]
    assert len(waits) == 2 and 5_000 < max(waits) < 15_000, f"a healthy store would get 15 s: {waits}"
    gateway.fault = None
    node.start().wait_for_run(run, timeout=120)
    assert sorted({item["url"] for item in store.items(bucket, "jsonl/")}) == web.urls()
    archive = b"".join(store.parts(bucket, "warc/")[1].values()).decode()
    assert set(re.findall(r"Target-URI: (\S+)", archive)) >= set(web.urls())


def test_a_stopping_shard_keeps_its_lease_until_a_slow_upload_ends(lab: Lab) -> None:
    gateway, web = Gateway(lab), Web(lab, hosts=4, pages=40)
    store, bucket = gateway.store, gateway.store.bucket()
    sinks = [{"type": "s3", "url": f"s3://{bucket}/a.jsonl"}]
    config = {"modules": [web.module()], "sinks": sinks, "politeness": {"delay_ms": 150}}
    cluster = Cluster(lab, sharded(NATS(lab), 1, config))
    node = cluster.add()
    node.environment = environment(gateway.endpoint)
    wait_balanced(cluster.start())

    def slowly(call):
        # Longer than the lease, and too short to count as a stall.
        time.sleep(4 if call.method == "PUT" else 0)
        return gateway.forward(call)

    run = node.dispatch("pages")
    wait_until("pages", lambda: len(web.log) > 30)
    gateway.fault = slowly
    assert node.stop() == STOPPED
    gateway.fault = None
    assert store.keys(bucket), "the stop did not wait for the upload"
    node.start().wait_for_run(run, timeout=120)
    assert sorted(item["url"] for item in store.items(bucket, "")) == web.urls()


def test_shards_deliver_a_long_backlog_once_after_a_kill(lab: Lab) -> None:
    gateway, gate = Gateway(lab), threading.Event()
    lab.callback(gate.set)
    store, bucket = gateway.store, gateway.store.bucket()

    def page(request):
        if request.path == "/60":
            gate.wait()
        links = "".join(f'<a href="/{number}">link</a>' for number in range(1, 80))
        return Reply(f"<p>{f'{request.host}{request.path} has words. ' * 1000}</p>{links}")

    port = lab.serve(page).port
    seeds = [f"http://site{number}.localhost:{port}/" for number in range(4)]
    config = {"jobs": {"prefixes": [f"s3://{bucket}/"]}}
    fleet = Fleet(lab, config, size=1, shards=2, store=gateway, raft=None)
    flags = ["--content", "text", "--concurrency", "1", "-o", f"s3://{bucket}/a.jsonl", "--detach"]
    node, run = fleet.nodes[0], fleet.submit(*seeds, *flags).stdout.strip()
    wait_until("the pages before the gate", lambda: node.run(run)["figures"]["items"] >= 200)
    node.kill()
    assert not store.keys(bucket)
    gate.set()
    node.start().wait_for_run(run, timeout=120)
    items = store.items(bucket)
    assert len(items) == len({item["url"] for item in items}) == 4 * 80
    assert len(json.dumps(items)) > 8 << 20


@pytest.mark.parametrize("name, unit", [("a.jsonl", "item"), ("a.warc", "page")])
def test_an_output_that_accepts_nothing_is_reported_and_stops_no_other_run(lab: Lab, name, unit) -> None:
    gateway, web, end = Gateway(lab), Web(lab, hosts=2, pages=60), threading.Event()
    lab.callback(end.set)
    bucket = gateway.store.bucket()

    def hang(call):
        if call.method == "PUT":
            end.wait()
        return gateway.forward(call)

    gateway.fault = hang
    prefix = f"s3://{bucket}/?timeout_ms=600000&rotate_bytes=1kB"
    fleet = Fleet(lab, {"jobs": {"prefixes": [prefix]}}, store=gateway)
    node, flags = fleet.nodes[0], [web.url(), *allow_all(web)]
    run = fleet.submit(*flags, "-o", f"s3://{bucket}/{name}", "--delay", "20", "--detach").stdout.strip()
    wait_until("the report", lambda: f"has accepted no {unit}" in node.cli("runs", run).stdout, timeout=240)
    assert node.get("/health")["components"]["sinks"]["status"] == "degraded"
    assert 'mocra_sink_up{sink="job-output-1"} 0' in node.get("/metrics")
    assert node.request("GET", "/live").status == 200
    assert fleet.submit(*flags).returncode == 0
    end.set()
    node.wait_for_run(run)
    assert node.get("/health")["status"] == "up"
