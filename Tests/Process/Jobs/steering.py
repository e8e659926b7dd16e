"""Stopping, changing, moving and deleting a job."""

import json
import threading
import time

import pytest
from harness import KEY, STEADY_RAFT, Cluster, merged, wait_until
from Jobs.support import ACME_KEY, RIVAL_KEY, Fleet, allow_all, run_of, summary
from serving import Reply
from sharding import NATS, sharded, wait_balanced
from Sinks.s3_servers import MinIO
from web import Web

PLACES = {"node": {}, "shards": {"size": 2, "shards": 4}, "cluster": {"size": 2}}
ALL_PLACES = ["node", "shards", pytest.param("cluster", marks=pytest.mark.variants)]


def calendars(lab):
    """Sites below `localhost`, each with five pages and an endless calendar."""
    seen = []

    def page(request):
        name = request.host.partition(".")[0]
        seen.append((name, request.path))
        day = int(request.path.rpartition("/")[2]) if "/day/" in request.path else 0
        paths = [f"/day/{day + 1}", *(f"/page/{number}" for number in range(5))]
        return Reply(f"{name} {request.path}" + "".join(f'<a href="{path}">link</a>' for path in paths))

    port = lab.serve(page).port
    return seen, lambda name: f"http://{name}.localhost:{port}/"


def start(fleet, *arguments):
    done = fleet.submit(*arguments, "--detach")
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


@pytest.mark.parametrize("place", ALL_PLACES)
def test_a_job_is_stopped_changed_and_deleted_while_another_goes_on(lab, place):
    (seen, url), fleet = calendars(lab), Fleet(lab, {"frontier": {"trap_guard": False}}, **PLACES[place])
    node, last = fleet.nodes[0], fleet.nodes[-1]
    run = start(fleet, url("a"), "--delay", "50", "--name", "events & more", "-H", "Token: hush")
    other = start(fleet, url("other"), "--delay", "50")
    wait_until("the calendar", lambda: ("a", "/day/3") in seen)
    assert "events & more" in last.cli("runs").stdout
    job = last.cli("runs", run, "--job").stdout
    assert json.loads(job)["delay"] == "50" and "hush" not in job
    assert "stop or cancel it first" in last.cli("runs", run, "--delete", check=False).stderr

    assert "stopped" in last.cli("runs", run, "--stop").stderr
    (lab.directory / "more.txt").write_text(f"{url('b')}\n" * 30 + url("blocked"))
    seed = ["seed", "--from", lab.directory / "more.txt", "--run", run, "--api", *fleet.flags(node=last)[1:]]
    assert "--resume" in lab.mocra(*seed).stderr
    count = len(seen)
    wait_until("the other job", lambda: len(seen) > count + 5)
    assert {name for name, _ in seen[count:]} == {"other"} and node.run(run)["state"] == "stopped"

    (lab.directory / "blocked.txt").write_text("blocked.localhost")
    start(fleet, "--attach", run, "--block-list", "blocked.txt")
    wait_until("the new site's calendar", lambda: ("b", "/day/3") in seen)
    refused = fleet.submit("--attach", run, "--delay", "50", "--robots", "ignore", "--loops", "2")
    assert refused.returncode == 2 and node.run(run)["state"] in ("queued", "running")
    ended = summary(fleet.submit("--attach", run, url("c"), "--exclude", "/day/", "--json", node=last))
    own = [hit for hit in seen if hit[0] != "other"]
    assert len(own) == len(set(own)) == ended["pages"] == len(fleet.rows(run))
    assert {hit for hit in own if "/page/" in hit[1]} == {(n, f"/page/{p}") for n in "abc" for p in range(5)}
    assert node.run(other)["state"] == "running"

    assert f"runs/{run}" in last.cli("runs", run, "--delete").stderr
    assert [each["id"] for each in node.runs()] == [other] and len(fleet.rows(run)) == len(own)
    assert not [path for each in fleet.nodes for path in each.data.glob(f"job-lists/*/{run}")]
    node.stop()
    node.start()
    wait_until("the other run alone", lambda: [each["id"] for each in node.runs()] == [other])


@pytest.mark.variants
def test_a_sharded_job_obeys_a_lowered_limit_and_stops_during_a_pause(lab):
    web, fleet = Web(lab, hosts=1, pages=500), Fleet(lab, size=1, shards=2)
    node, run = fleet.nodes[0], start(fleet, web.url(), "--delay", "100", "--max-pages", "100000")
    wait_until("some pages", lambda: len(web.log) > 3)
    assert summary(fleet.submit("--attach", run, "--max-pages", "60", "--json"), 4)["pages"] == 60
    start(fleet, "--attach", run, "--max-pages", "100000")
    wait_until("more pages", lambda: len(web.log) > 63)
    node.cli("pause", "module:job")
    assert "stopped" in node.cli("runs", run, "--stop").stderr
    assert len(fleet.rows(run)) == len(web.log) < 500


def test_a_deletion_leaves_the_files_of_a_sink_that_the_node_no_longer_has(lab):
    web, fleet = Web(lab, hosts=1, pages=3), Fleet(lab)
    node, run = fleet.nodes[0], run_of(fleet.submit(web.url()))
    node.stop()
    node.configure({"sinks": [{"type": "jsonl", "path": lab.directory / "{run}.jsonl"}]})
    node.start()
    wait_until("the deletion", lambda: node.cli("runs", run, "--delete"))
    assert len(fleet.rows(run)) == 3


def test_a_key_steers_only_its_own_jobs_within_the_nodes_policy(lab):
    (seen, url), fleet = calendars(lab), Fleet(lab, {"politeness": {"delay_ms": 50}})
    node = fleet.nodes[0]
    job = {"urls": [url("a")], "header": "X: hush", "cookie": "session=hush"}
    run = fleet.post("/jobs", job, ACME_KEY).body["run_id"]

    def call(method, path, key, body=None):
        return node.request(method, path.replace("ID", run), body, {"Authorization": f"Bearer {key}"})

    change = {"job": {"exclude": "/day/"}}
    writes = [
        ("POST", "/jobs/ID/change", change),
        ("POST", "/jobs/ID/resume", change),
        ("POST", "/jobs/ID/uploads", {"data": ""}),
        ("POST", "/runs/ID/stop", None),
        ("DELETE", "/runs/ID?force=true", None),
    ]
    for method, path, body in writes:
        assert call(method, path, RIVAL_KEY, body).status == 404, path
        assert call(method, path, "read-" + KEY, body).status == 403, path
    assert call("GET", "/jobs/ID", RIVAL_KEY).status == 404
    assert call("POST", "/jobs/ID/change", KEY, change).status == 403
    theirs = "upload:" + fleet.post("/jobs/uploads", {"data": "YS5jb20="}, RIVAL_KEY).body["upload"]
    for loosening in (
        {"delay": 1},
        {"block_list": "/etc/hosts"},
        {"from": theirs},
        {"save": "s3://elsewhere/"},
        {"output": "sink:jsonl"},
        {"set": "download_config.verify_tls=false"},
    ):
        assert call("POST", "/jobs/ID/change", ACME_KEY, {"job": loosening}).status == 400, loosening
    shown = call("GET", "/jobs/ID", "read-" + KEY).body
    assert shown["urls"] == [url("a")] and "exclude" not in shown and "hush" not in json.dumps(shown)
    assert node.run(run)["starts"] <= 1
    assert call("POST", "/jobs/ID/change", ACME_KEY, change).status == 200
    node.wait_for_run(run)
    assert call("DELETE", "/runs/ID", ACME_KEY).status == 200 and seen
    node.call("DELETE", "/accounts/acme")
    assert not (node.data / "runs" / run).exists()


def test_a_restart_keeps_the_time_that_a_job_has_used(lab):
    (_, url), fleet = calendars(lab), Fleet(lab, {"frontier": {"trap_guard": False}})
    node, run = fleet.nodes[0], start(fleet, url("a"), "--delay", "50", "--max-time", "1h")
    used = wait_until("a stored time", lambda: node.run(run).get("used_ms"))
    wait_until("a later one", lambda: node.run(run)["used_ms"] > used)
    node.kill()
    node.start()
    assert node.run(run)["used_ms"] >= used
    # The shorter limit is used up already.
    assert summary(fleet.submit("--attach", run, "--max-time", "1s", "--json"), 4)["limit"] == "max_time"
    assert "used_ms" not in node.run(run)


@pytest.mark.parametrize("place", ["node", pytest.param("shards", marks=pytest.mark.variants)])
def test_a_job_names_its_failing_bucket_and_its_undelivered_items(lab, place):
    store, web = MinIO(lab), Web(lab, hosts=2, pages=3)
    bucket = store.bucket()
    store.kill()
    fleet = Fleet(lab, {"jobs": {"prefixes": [f"s3://{bucket}/"]}}, store=store, **PLACES[place])
    run = start(fleet, web.url(), *allow_all(web), "-o", f"s3://{bucket}/pages.jsonl")
    for node in fleet.nodes:
        wait_until("the error", lambda node=node: bucket in node.cli("runs", run).stdout)
        wait_until("the error in top", lambda node=node: bucket in node.cli("top", "--once").stdout)
    assert any('mocra_sink_up{sink="job-output-1"} 0' in node.get("/metrics") for node in fleet.nodes)
    node.cli("runs", run, "--cancel")
    node.wait_for_run(run, "cancelled")
    assert "lack" in node.cli("runs", run, "--delete", check=False).stderr
    wait_until("the deletion", lambda: node.cli("runs", run, "--delete", "--force"))
    assert not node.runs()


@pytest.mark.slow
@pytest.mark.cluster
def test_a_job_moves_from_its_node_to_the_shards_with_its_outputs(lab):
    store, web = MinIO(lab), Web(lab, hosts=8, pages=10)
    bucket = store.bucket()
    fleet = Fleet(lab, {"jobs": {"prefixes": [f"s3://{bucket}/"]}}, store=store)
    first = fleet.nodes[0]
    outputs = ["-o", f"s3://{bucket}/items/pages.jsonl", "-o", f"s3://{bucket}/warc/pages.warc.gz"]
    run = run_of(fleet.submit(web.url(), *allow_all(web), *outputs, "--max-pages", "20"))
    first.stop()
    shared = {name: first.config[name] for name in ("jobs",)}
    keys = {"api": {"api_key_file": first.config["api"]["api_key_file"]}}
    cluster = Cluster(lab, sharded(NATS(lab), 4, merged(shared, keys, STEADY_RAFT)))
    cluster.enroll(first)
    cluster.add().environment = fleet.environment
    wait_balanced(cluster.start())
    wait_until("the adopted run", lambda: first.run(run))
    done = fleet.submit("--attach", run, "--max-pages", "1000", "--json", node=cluster.nodes[1])
    assert "moved to the shards" in done.stderr and summary(done)["items"] == 80
    assert first.run(run)["shards"] == 4 and len(web.log) == 80
    assert sorted(row["url"] for row in store.items(bucket, "items/")) == web.urls()
    assert store.parts(bucket, "warc/")[0]["complete"]
    wait_until("the end of its own rows", lambda: not (first.data / "runs" / run / "run.json").exists())


@pytest.mark.slow
@pytest.mark.cluster
@pytest.mark.parametrize("rotation", [[], ["--rotate-time", "1s"]])
def test_an_outage_of_the_broker_repeats_no_row(lab, rotation):
    store, web, broker = MinIO(lab), Web(lab, hosts=12, pages=30), NATS(lab)
    bucket = store.bucket()
    config = {"jobs": {"prefixes": [f"s3://{bucket}/"]}}
    fleet = Fleet(lab, config, size=2, shards=4, store=store, broker=broker)
    output = ["-o", f"s3://{bucket}/pages.jsonl", *rotation]
    run = start(fleet, web.url(), *allow_all(web), "--delay", "300", *output)
    wait_until("a third of the pages", lambda: len(web.log) > 120)
    broker.process.terminate()
    broker.process.wait()
    wait_until("closed shards", lambda: any("is closed" in node.log for node in fleet.nodes))
    time.sleep(5)
    broker.start()
    fleet.nodes[0].wait_for_run(run, timeout=180)
    assert sorted(row["url"] for row in store.items(bucket)) == web.urls()


@pytest.mark.slow
@pytest.mark.cluster
def test_a_summary_warns_of_items_that_an_endpoint_may_have_got_twice(lab):
    web, posts, is_up = Web(lab, hosts=4, pages=10), [], threading.Event()

    def receive(request):
        posts.append(request.body)
        return Reply(status=200 if is_up.is_set() else 503)

    sinks = [{"type": "http", "name": "items", "url": lab.serve(receive).base_url + "/"}]
    cluster = Cluster(lab, sharded(NATS(lab), 2, STEADY_RAFT, {"modules": [web.module()], "sinks": sinks}))
    node = cluster.add()
    wait_balanced(cluster.start())
    is_up.set()
    assert not node.wait_for_run(node.dispatch("pages"))["figures"].get("warnings")
    is_up.clear()
    posts.clear()
    run = node.dispatch("pages")
    wait_until("an unconfirmed item", lambda: posts)
    node.kill()
    is_up.set()
    warnings = node.start().wait_for_run(run, timeout=120)["figures"]["warnings"]
    assert [warning["code"] for warning in warnings] == ["items_repeated"], warnings
