"""The output of sharded runs when a node is lost with its disk, restarts or stops."""

import collections
import io
import itertools
import json
import re
import time

import pyarrow.parquet
import pytest
import serving
from harness import Cluster, Config, Lab, Node, site_module, wait_until
from sharding import NATS, STOPPED, sharded, wait_balanced
from Sinks.s3_servers import Call, Gateway, MinIO, Reply, Store, environment
from web import Web

pytestmark = [pytest.mark.slow, pytest.mark.sinks]

DELAY_MS = 400
# Only the node that a test ends may lose its lease.
RAFT = {"raft": {"election_timeout_ms": 1500, "lease_ms": 8000}}


def start(lab: Lab, size: int, endpoint: str, config: Config) -> Cluster:
    cluster = Cluster(lab, sharded(NATS(lab), 4, RAFT, {"politeness": {"delay_ms": DELAY_MS}}, config))
    for _ in range(size):
        cluster.add().environment = environment(endpoint)
    wait_balanced(cluster.start())
    return cluster


def s3_sinks(bucket: str, archive: str = "") -> list[Config]:
    keys = [f"{{run}}/warc/pages.warc{archive}", "{run}/items/items.parquet"]
    return [{"type": "s3", "url": f"s3://{bucket}/{key}"} for key in keys]


def posting_module(web: Web) -> Config:
    module = web.module("posts")
    module["nodes"][0]["request"] = {"method": "POST"}
    return module


def archived(store: Store, bucket: str, run: str) -> list[str]:
    """The URL of each record that a replay would parse."""
    parts = [store.get(bucket, key) for key in store.keys(bucket, f"{run}/warc/") if key.endswith(".warc")]
    records = [record for part in parts for record in part.decode().split("WARC/1.1\r\n")]
    parsed = [record for record in records if "mocra-turn: parse" in record]
    return sorted(re.findall(r"WARC-Target-URI: (\S+)", record)[0] for record in parsed)


def rows(store: Store, bucket: str, run: str) -> list[str]:
    keys = [key for key in store.keys(bucket, f"{run}/items/") if key.endswith(".parquet")]
    tables = [pyarrow.parquet.read_table(io.BytesIO(store.get(bucket, key))) for key in keys]
    return sorted(url for table in tables for url in table["url"].to_pylist())


def warnings(node: Node, run: str) -> list[Config]:
    """Whether a kill leaves items unconfirmed depends on its moment."""
    return [each for each in node.run(run)["figures"].get("warnings", []) if each["code"] != "items_repeated"]


def busiest(cluster: Cluster) -> Node:
    return max(cluster.nodes, key=lambda node: node.metric("mocra_fetch_requests_total") or 0)


def test_a_lost_nodes_pages_are_archived_again_and_its_posts_reported(lab: Lab) -> None:
    minio, web, forms = MinIO(lab), Web(lab, hosts=12, pages=25), Web(lab, 12, 25, network="127.2")
    bucket, modules = minio.bucket(), [web.module(), posting_module(forms)]
    cluster = start(lab, 3, minio.endpoint, {"modules": modules, "sinks": s3_sinks(bucket)})
    run, posts = cluster.nodes[0].dispatch("pages"), cluster.nodes[0].dispatch("posts")
    wait_until("a third of the pages", lambda: min(len(web.log), len(forms.log)) > 100)
    lost = busiest(cluster)
    lost.wipe()
    survivors = cluster.others(lost)

    figures = survivors[0].wait_for_run(run, timeout=180)["figures"]
    assert sorted(set(archived(minio, bucket, run))) == web.urls()
    assert rows(minio, bucket, run) == web.urls()
    assert (figures["pages"], figures["ledger"]["done"], figures["items"]) == (300, 300, 300), figures
    assert not warnings(survivors[0], run)
    assert "missing_nodes" not in minio.parts(bucket, f"{run}/warc/")[0]
    assert not web.early_requests(DELAY_MS)

    survivors[0].wait_for_run(posts, timeout=180)
    missing = set(forms.urls()) - set(archived(minio, bucket, posts))
    found = [(w["code"], w["subject"], w["count"]) for w in warnings(survivors[0], posts)]
    assert found == [("archive_incomplete", lost.name, len(missing))]
    log = "".join(node.log for node in survivors)
    assert set(re.findall(r"(http\S+) is missing from the archive", log)) == missing
    sent = collections.Counter(forms.url(hit.host, hit.page) for hit in forms.log)
    assert {sent[url] for url in missing} == {1}
    assert minio.parts(bucket, f"{posts}/warc/")[0]["missing_nodes"] == [lost.name]


def test_used_budgets_do_not_keep_lost_pages_out_of_the_archive(lab: Lab) -> None:
    minio, web = MinIO(lab), Web(lab, hosts=12, pages=100)
    bucket, budgets = minio.bucket(), {"max_pages": 200, "max_pages_per_host": 18}
    config = {"modules": [web.module()], "sinks": s3_sinks(bucket), "frontier": budgets}
    cluster = start(lab, 3, minio.endpoint, config)
    run = cluster.nodes[0].dispatch("pages")
    wait_until("most of the budget", lambda: len(web.log) > 160)
    lost = busiest(cluster)
    lost.wipe()
    figures = cluster.others(lost)[0].wait_for_run(run, "limited", timeout=180)["figures"]
    items = rows(minio, bucket, run)
    assert len(items) == figures["ledger"]["done"] == 200, figures
    assert set(items) <= set(archived(minio, bucket, run))


def test_lost_revisits_are_replaced_politely_and_a_page_that_is_gone_is_reported(lab: Lab) -> None:
    requests: list[serving.Request] = []
    gone: set[str] = set()

    def page(request: serving.Request) -> serving.Reply:
        if request.path == "/robots.txt":
            return serving.Reply("User-agent: *\nCrawl-delay: 1\n", "text/plain")
        requests.append(request)
        if request.headers["If-None-Match"]:
            return serving.Reply(status=304)
        if request.url in gone:
            return serving.Reply(status=404)
        links = "".join(f'<a href="/{number}">link</a>' for number in range(6))
        return serving.Reply(f"<h1>{'The same page. ' * 100}</h1>{links}", headers={"ETag": '"1"'})

    minio, sites = MinIO(lab), [lab.serve(page, f"127.3.0.{number}").base_url for number in range(1, 13)]
    bucket, urls = minio.bucket(), {f"{site}/{number}" for site in sites for number in range(6)}
    module = site_module("pages", *(f"{site}/0" for site in sites), changes=True)
    config = {"modules": [module], "sinks": s3_sinks(bucket)[:1], "politeness": {"robots": "obey"}}
    cluster = start(lab, 3, minio.endpoint, config)
    cluster.nodes[0].wait_for_run(cluster.nodes[0].dispatch("pages"))
    gone.update(f"{site}/0" for site in sites)
    requests.clear()
    run = cluster.nodes[0].dispatch("pages")
    wait_until("most pages", lambda: len(requests) > 48)
    lost = busiest(cluster)
    lost.wipe()
    survivor = cluster.others(lost)[0]
    wait_until("the warning", lambda: "archive_pending" in str(warnings(survivor, run)))
    survivor.wait_for_run(run, timeout=180)

    missing = urls - set(archived(minio, bucket, run))
    assert missing and missing <= gone
    found = [(w["code"], w["count"]) for w in warnings(survivor, run)]
    assert found == [("archive_incomplete", len(missing))]
    parts = [part.decode() for part in minio.parts(bucket, f"{run}/warc/")[1].values()]
    originals = [(part, name) for part in parts for name in re.findall(r"WARC-Refers-To: (\S+)", part)]
    assert originals and all(f"WARC-Record-ID: {name}" in part for part, name in originals)
    for site in sites:
        times = [request.at for request in requests if request.url.startswith(f"{site}/")]
        assert min(later - earlier for earlier, later in itertools.pairwise(times)) > 0.8


def test_parts_that_survive_a_crash_are_not_fetched_again(lab: Lab) -> None:
    minio, web = MinIO(lab), Web(lab, hosts=8, pages=20)
    bucket = minio.bucket()
    config = {"modules": [web.module()], "sinks": s3_sinks(bucket, "?rotate_ms=3000")}
    [node] = start(lab, 1, minio.endpoint, config).nodes
    run = node.dispatch("pages")
    wait_until("an uploaded part", lambda: archived(minio, bucket, run))
    count = len(web.log)
    wait_until("pages in the next part", lambda: len(web.log) > count + 20)
    node.kill()
    node.start().wait_for_run(run, timeout=120)
    assert sorted(set(archived(minio, bucket, run))) == web.urls()
    assert "again, whose WARC part" not in node.log


def test_planned_stops_and_moves_repeat_nothing(lab: Lab) -> None:
    gateway, web = Gateway(lab), Web(lab, hosts=12, pages=70)
    store, bucket = gateway.store, gateway.store.bucket()

    def slowly(call: Call) -> Reply:
        time.sleep(1.5 if call.target.endswith((".parquet", ".warc")) else 0)
        return gateway.forward(call)

    gateway.fault = slowly
    cluster = start(lab, 3, gateway.endpoint, {"modules": [web.module()], "sinks": s3_sinks(bucket)})
    run = cluster.nodes[0].dispatch("pages")
    wait_until("some pages", lambda: len(web.log) > 80)
    stopped = busiest(cluster)
    assert stopped.stop() == STOPPED
    count = len(web.log)
    wait_until("pages of its former shards", lambda: len(web.log) > count + 40)
    stopped.start()
    wait_balanced(cluster)
    stopped.wait_for_run(run, timeout=180)
    assert rows(store, bucket, run) == web.urls()
    assert sorted(set(archived(store, bucket, run))) == web.urls()
    assert not any("again, whose WARC part" in node.log for node in cluster.nodes)


def test_stopping_the_last_node_repeats_nothing(lab: Lab) -> None:
    gateway, web = Gateway(lab), Web(lab, hosts=8, pages=20)
    store, bucket = gateway.store, gateway.store.bucket()

    def slowly(call: Call) -> Reply:
        time.sleep(1.5 if call.target.endswith(".parquet") else 0)
        return gateway.forward(call)

    gateway.fault = slowly
    [node] = start(lab, 1, gateway.endpoint, {"modules": [web.module()], "sinks": s3_sinks(bucket)}).nodes
    run = node.dispatch("pages")
    wait_until("some pages", lambda: len(web.log) > 60)
    assert node.stop() == STOPPED
    node.start().wait_for_run(run, timeout=120)
    assert rows(store, bucket, run) == web.urls()


def test_lost_files_are_reported_at_once_and_their_pages_fetched_on_request(lab: Lab) -> None:
    web, forms = Web(lab, hosts=12, pages=40), Web(lab, hosts=12, pages=40, network="127.2")
    sinks = [{"type": "jsonl", "path": "data/items/{run}.jsonl"}]
    modules = [web.module(), posting_module(forms)]
    config = {"modules": modules, "sinks": sinks, "politeness": {"delay_ms": DELAY_MS}}
    cluster = lab.cluster(3, sharded(NATS(lab), 4, RAFT, config))
    wait_balanced(cluster)

    def written(*nodes: Node) -> list[str]:
        paths = [path for node in nodes for path in node.data.glob(f"items/{run}.jsonl")]
        return sorted(json.loads(line)["url"] for path in paths for line in path.read_text().split("\n")[:-1])

    posts, run = cluster.nodes[0].dispatch("posts"), cluster.nodes[0].dispatch("pages")
    wait_until("some items", lambda: len(written(*cluster.nodes)) > 80)
    lost = busiest(cluster)
    lost.wipe()
    survivors = cluster.others(lost)
    [warning] = wait_until("the warning", lambda: warnings(survivors[0], run))
    assert survivors[0].run(run)["state"] == "running"
    assert (warning["code"], warning["subject"]) == ("output_missing", lost.name)
    assert "retry-failed" in warning["remedy"]

    survivors[0].wait_for_run(run, timeout=180)
    missing, count = set(web.urls()) - set(written(*survivors)), len(web.log)
    queued = survivors[0].post(f"/runs/{run}/retry-failed")["queued"]
    assert 0 < len(missing) <= queued < len(web.urls()) / 2
    wait_until("all items", lambda: sorted(set(written(*survivors))) == web.urls())
    survivors[0].wait_for_run(run)
    assert len(web.log) == count + queued
    assert not warnings(survivors[0], run)

    survivors[0].wait_for_run(posts)
    count = len(forms.log)
    assert survivors[0].post(f"/runs/{posts}/retry-failed")["queued"] == 0
    expected = ["output_not_refetched"]
    wait_until("the report", lambda: [w["code"] for w in warnings(survivors[0], posts)] == expected)
    survivors[0].wait_for_run(posts)
    assert len(forms.log) == count
