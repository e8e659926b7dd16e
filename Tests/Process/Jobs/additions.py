"""What reaches a job while it runs, what a stopped job only stores, and how a run is selected."""

import concurrent.futures
import os
import shutil
import subprocess
import threading
import time
from pathlib import Path

import pytest
from Accounts.clusters import PICTURES
from harness import KEY, Skip, merged, wait_until
from Jobs.steering import ALL_PLACES, PLACES, start
from Jobs.support import ACME_KEY, JOBS_KEY, RIVAL_KEY, Fleet, summary
from serving import Reply
from sharding import NATS, STOPPED

ENDLESS = {"frontier": {"trap_guard": False}}
# For tests that hold the page of the site "slow".
PATIENT = merged(ENDLESS, {"download_config": {"first_byte_timeout_ms": 600_000, "timeout": 600}})


class Sites:
    """Sites below `localhost`. Those whose names begin with "endless" have an endless calendar."""

    def __init__(self, lab):
        self.seen, self.failing, self.gate = [], set(), threading.Event()
        self.with_token, self.more_links = [], {}
        self.port = lab.serve(self.respond).port
        lab.callback(self.gate.set)

    def respond(self, request):
        name = request.host.partition(".")[0]
        self.seen.append((name, request.path))
        if "Token" in request.headers:
            self.with_token.append((name, request.path))
        if name == "slow" and request.path == "/":
            self.gate.wait()
        if request.path == "/robots.txt" or request.path == "/missing":
            return Reply(status=404)
        if (name, request.path) in self.failing:
            return Reply(status=503)
        day = int(request.path.rpartition("/")[2]) if "/day/" in request.path else 0
        paths = ["/page", "/missing", *([f"/day/{day + 1}"] if name.startswith("endless") else [])]
        paths += self.more_links.get((name, request.path), [])
        return Reply(f"{name} {request.path}" + "".join(f'<a href="{path}">link</a>' for path in paths))

    def url(self, name):
        return f"http://{name}.localhost:{self.port}/"

    def count(self, name):
        return sum(host == name for host, _ in self.seen)

    def wait_for_more(self, name, more=5):
        count = self.count(name)
        wait_until(f"more pages of {name}", lambda: self.count(name) >= count + more)

    def wait_for_silence(self, name, beside):
        def is_silent():
            count = self.count(name)
            self.wait_for_more(beside, 10)
            return self.count(name) == count

        wait_until(f"the last request to {name}", is_silent)


def change(fleet, run, job, **fields):
    response = fleet.post(f"/jobs/{run}/change", {"job": job, **fields})
    assert response.status == 200, response.body
    return response.body


@pytest.mark.parametrize("place", ALL_PLACES)
def test_seeds_blocks_and_exclusions_reach_a_job_without_a_restart(lab, place):
    sites, fleet = Sites(lab), Fleet(lab, PATIENT, **PLACES[place])
    seeds = [sites.url(name) for name in ("endless1", "endless2", "endless3", "slow")]
    node, run = fleet.nodes[-1], start(fleet, *seeds, "--delay", "50", "--exclude", "/first/")
    # A restart would wait for this page.
    wait_until("the slow page", lambda: ("slow", "/") in sites.seen)
    sites.wait_for_more("endless1")
    names = [f"new{number}" for number in range(30)]
    for name in names[:3]:
        change(fleet, run, {"urls": [sites.url(name)]})
    (lab.directory / "more.txt").write_text("".join(sites.url(name) + "\n" for name in names[3:]))
    start(fleet, "--attach", run, "--from", "more.txt")
    wait_until("the new sites' links", lambda: {(name, "/page") for name in names} <= set(sites.seen))

    (lab.directory / "blocked.txt").write_text("endless2.localhost")
    start(fleet, "--attach", run, "--block-list", "blocked.txt")
    sites.wait_for_silence("endless2", beside="endless1")
    assert change(fleet, run, {"exclude": "endless3"}, keep_patterns=True)["warnings"] == []
    sites.wait_for_silence("endless3", beside="endless1")
    replaced = change(fleet, run, {"exclude": ["/first/", "/day/"]})["warnings"]
    assert "the change replaces the earlier --exclude endless3" in replaced
    sites.gate.set()
    ended = node.wait_for_run(run)
    assert ended["starts"] == 1 and "block_lists_differ" not in str(ended["figures"].get("warnings"))
    assert len(sites.seen) == len(set(sites.seen)) == len(fleet.rows(run))


@pytest.mark.parametrize("place", ["node", pytest.param("shards", marks=pytest.mark.variants)])
def test_pattern_files_and_includes_replace_a_jobs_own_without_a_restart(lab, place):
    def patterns(name, text):
        (lab.directory / name).write_text(text + "\n")
        return lab.directory / name

    config = merged(ENDLESS, {"frontier": {"exclude_lists": [patterns("node.txt", "/missing")]}})
    sites, fleet = Sites(lab), Fleet(lab, config, **PLACES[place])
    # The calendar alone has nothing queued while its page is in flight, and a pattern then ends it.
    sites.more_links = {("endless1", "/"): [f"/queued/{number}" for number in range(1000)]}
    seeds = [sites.url(f"endless{number}") for number in range(4)]
    run = start(fleet, *seeds, "--delay", "50", "--exclude-from", patterns("job.txt", "/page"))
    sites.wait_for_more("endless1")
    start(fleet, "--attach", run, "--exclude-from", patterns("job.txt", "endless1"))
    sites.wait_for_silence("endless1", beside="endless0")
    wait_until("a link that the first file refused", lambda: ("endless0", "/page") in sites.seen)
    start(fleet, "--attach", run, "--include", "endless[012]")
    sites.wait_for_silence("endless3", beside="endless0")
    start(fleet, "--attach", run, "--include", "endless0", "--include-from", patterns("in.txt", "endless1"))
    sites.wait_for_silence("endless2", beside="endless0")
    start(fleet, "--attach", run, "--exclude-from", patterns("job.txt", "# none"))
    # Its URLs were queued when the pattern came, and have waited since.
    sites.wait_for_more("endless1")
    refused = fleet.submit("--attach", run, "--exclude-from", patterns("job.txt", "("), "--detach")
    assert refused.returncode != 0 and "line 1" in refused.stderr
    assert fleet.nodes[0].run(run)["starts"] == 1
    assert not any(path == "/missing" for _, path in sites.seen)


def test_added_seeds_get_the_jobs_headers_in_shards_that_had_no_work(lab):
    sites, fleet = Sites(lab), Fleet(lab, ENDLESS, size=1, shards=8)
    run = start(fleet, sites.url("endless"), "--delay", "50", "-H", "Token: hush")
    sites.wait_for_more("endless")
    names = [f"new{number}" for number in range(12)]
    change(fleet, run, {"urls": [sites.url(name) for name in names]})
    wait_until("the new sites' links", lambda: {(name, "/page") for name in names} <= set(sites.seen))
    fleet.nodes[0].cli("runs", run, "--stop")
    assert sorted(sites.with_token) == sorted(sites.seen)


def test_an_added_exclusion_keeps_those_of_a_setting(lab):
    sites, fleet = Sites(lab), Fleet(lab, merged(ENDLESS, {"frontier": {"exclude": ["/own/"]}}))
    run = start(fleet, sites.url("endless"), "--delay", "50", "--set", "frontier.exclude=/first/")
    change(fleet, run, {"exclude": ["/second/"]}, keep_patterns=True)
    assert fleet.nodes[0].get(f"/jobs/{run}")["exclude"] == ["/first/", "/second/"]


@pytest.mark.parametrize("place", ["node", pytest.param("shards", marks=pytest.mark.variants)])
def test_a_stop_holds_if_the_job_has_just_reached_its_time_limit(lab, place):
    config = merged(PATIENT, {"crawler": {"request_max_retries": 0}, "politeness": {"adaptive": False}})
    sites, fleet = Sites(lab), Fleet(lab, config, **PLACES[place])
    sites.failing = {("endless", "/page")}
    run = start(fleet, sites.url("endless"), sites.url("slow"), "--delay", "50", "--max-time", "3s")
    node = fleet.nodes[0]
    wait_until("the slow page", lambda: ("slow", "/") in sites.seen)

    def has_reached_the_limit():
        count = len(sites.seen)
        time.sleep(1)
        return len(sites.seen) == count

    wait_until("the limit", has_reached_the_limit)
    node.post(f"/runs/{run}/stop")
    if place == "shards":
        wait_until("the stop", lambda: node.run(run).get("is_stopped"))
    sites.gate.set()
    ended = wait_until("the end", lambda: (record := node.run(run))["state"] != "running" and record)
    assert ended["is_stopped"]
    assert node.post(f"/runs/{run}/retry-failed")["is_stopped"]
    assert (node.run(run)["state"], node.run(run)["starts"]) == (ended["state"], 1)


def test_a_job_is_not_advised_a_delay_that_its_node_refuses(lab):
    sites, fleet = Sites(lab), Fleet(lab, merged(ENDLESS, {"politeness": {"delay_ms": 300}}))
    run, node = start(fleet, sites.url("endless")), fleet.nodes[0]
    advice = "but not below the node's politeness.delay_ms"
    wait_until("the advice", lambda: advice in node.run(run).get("limit_advice", ""))
    sites.wait_for_more("endless", 15)
    node.cli("runs", run, "--stop")
    assert advice in fleet.submit("--attach", run).stderr


@pytest.mark.slow
@pytest.mark.cluster
def test_a_stopping_node_does_not_wait_for_successors_without_a_broker(lab):
    broker, sites = NATS(lab), Sites(lab)
    raft = {"raft": {"election_timeout_ms": 2000, "lease_ms": 10_000}}
    fleet = Fleet(lab, ENDLESS, size=3, shards=6, broker=broker, raft=raft)
    start(fleet, *(sites.url(f"endless{number}") for number in range(12)), "--delay", "200")
    sites.wait_for_more("endless0")
    broker.process.terminate()
    broker.process.wait()
    began = time.monotonic()
    assert fleet.nodes[1].stop() == STOPPED
    assert time.monotonic() - began < 28, "the wait for a handover ends after 30 s"


@pytest.mark.variants
@pytest.mark.parametrize("place", ["node", "shards"])
def test_no_seed_is_lost_when_it_arrives_as_the_job_ends(lab, place):
    sites, fleet = Sites(lab), Fleet(lab, **PLACES[place])
    run, names = start(fleet, sites.url("first")), [f"site{number}" for number in range(25)]
    for name in names:
        job = {"job": {"urls": [sites.url(name)]}}
        wait_until("the change", lambda job=job: fleet.post(f"/jobs/{run}/resume", job).status == 200)
        # A change that finds the run just ended is only stored, and the next one resumes it.
        if fleet.nodes[0].run(run)["state"] != "completed":
            wait_until(name, lambda name=name: (name, "/missing") in sites.seen)
    fleet.nodes[0].wait_for_run(run)
    wait_until("a last resume", lambda: fleet.post(f"/runs/{run}/resume", None).status == 200)
    fleet.nodes[0].wait_for_run(run)
    assert len(sites.seen) == len(set(sites.seen)) == 3 * 26


def test_a_job_takes_many_seed_files_at_once_and_keeps_them_through_a_kill(lab):
    sites, fleet = Sites(lab), Fleet(lab)
    node, run = fleet.nodes[0], start(fleet, sites.url("first"))
    node.wait_for_run(run)
    groups = [[f"{sites.url('first')}{group}/{n}/{'x' * 400}" for n in range(5)] for group in range(50)]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda urls: change(fleet, run, {"urls": urls}), groups))
    assert len(node.get(f"/jobs/{run}")["from"]) < 24
    node.kill()
    node.start()
    wait_until("the resume", lambda: node.cli("runs", run, "--resume"))
    node.wait_for_run(run)
    assert {row["url"] for row in fleet.rows(run)} >= {url for urls in groups for url in urls}


@pytest.mark.parametrize("place", ["node", pytest.param("shards", marks=pytest.mark.variants)])
def test_a_changed_job_keeps_its_slot_and_its_robots_txt_and_says_what_it_drops(lab, place):
    sinks = [{"type": "warc", "name": "archive", "path": "{run}.warc.gz"}]
    config = merged(ENDLESS, {"crawler": {"task_concurrency": 1}, "politeness": {"robots": "obey"}})
    sites, fleet = (
        Sites(lab),
        Fleet(lab, config | {"sinks": sinks}, **PLACES[place] | {"size": int(place != "node")}),
    )
    waiting = start(fleet, sites.url("endless2"), "--delay", "50")
    node = fleet.nodes[0]
    sites.wait_for_more("endless2")
    node.cli("runs", waiting, "--stop")
    run = start(fleet, sites.url("endless1"), "--delay", "50", "--max-time", "1h", "-H", "Token: hush")
    sites.wait_for_more("endless1")
    # The older run would be the first in the queue.
    node.cli("runs", waiting, "--resume")
    said = fleet.submit("--attach", run, "--delay", "60", "-H", "Token: other", "--detach").stderr
    assert "the earlier --delay 50" in said and "--header" in said and "hush" not in said
    wait_until("the restart", lambda: node.run(run)["starts"] == 2)
    sites.wait_for_more("endless1")
    assert node.run(waiting)["state"] == "queued" and sites.seen.count(("endless1", "/robots.txt")) == 1
    node.cli("runs", run, "--stop")
    said = fleet.submit("--attach", run, "--exclude", "/day/", "--detach").stderr
    assert "the earlier --max-time 1h no longer applies" in said


@pytest.mark.parametrize("place", ALL_PLACES)
def test_a_stopped_job_only_stores_requeued_dead_letters_and_changes(lab, place):
    config = merged(ENDLESS, {"crawler": {"request_max_retries": 0}, "politeness": {"adaptive": False}})
    sites, fleet = Sites(lab), Fleet(lab, config, **PLACES[place])
    sites.failing = {("endless", "/page"), ("other", "/page")}
    node, run = fleet.nodes[-1], start(fleet, sites.url("endless"), sites.url("other"), "--delay", "50")
    wait_until("dead letters", lambda: len(node.get("/dlq/messages")["messages"]) == 2)
    wait_until("the other links", lambda: {("endless", "/missing"), ("other", "/missing")} <= set(sites.seen))
    node.cli("runs", run, "--stop")
    sites.failing, count, starts = set(), len(sites.seen), node.run(run)["starts"]
    letter = node.get("/dlq/messages")["messages"][0]["id"]
    assert node.post(f"/dlq/messages/{letter}/requeue")["stopped_runs"] == [run]
    assert f"mocra runs {run} --resume" in node.cli("dlq", "requeue", "--all").stderr
    assert node.post(f"/runs/{run}/retry-failed")["is_stopped"]
    assert change(fleet, run, {"exclude": "/day/"})["is_stopped"]
    wait_until("no dead letter", lambda: node.run(run)["dead_letters"] == 0)
    assert (node.run(run)["state"], node.run(run)["starts"], len(sites.seen)) == ("stopped", starts, count)
    node.cli("runs", run, "--resume")
    assert node.wait_for_run(run)["figures"]["ledger"]["dead"] == 0
    assert sorted(sites.seen[count:]) == [("endless", "/page"), ("other", "/page")]


@pytest.mark.parametrize("place", ["node", pytest.param("cluster", marks=pytest.mark.variants)])
def test_the_limits_of_an_entry_apply_to_each_account_and_to_resumes(lab, place):
    limits = {"limits": {"accounts": [{"match": "free-*", "max_runs": 1, "max_queued": 1}]}}
    sites, fleet = Sites(lab), Fleet(lab, merged(ENDLESS, limits), **PLACES[place])
    node = fleet.nodes[0]

    def job(name, account):
        return start(fleet, sites.url(name), "--delay", "200", "--account", account)

    ended = job("short", "free-1")
    node.wait_for_run(ended)
    node.wait_for_run(job("endless1", "free-1"), "running")
    waiting = job("endless2", "free-1")
    node.wait_for_run(job("endless3", "free-2"), "running")
    assert node.run(waiting)["state"] == "queued"
    assert node.request("POST", f"/runs/{ended}/resume").status == 429
    node.cli("runs", waiting, "--cancel")
    wait_until("the resume", lambda: node.request("POST", f"/runs/{ended}/resume").status == 200)


@pytest.mark.parametrize("place", ["node", pytest.param("shards", marks=pytest.mark.variants)])
def test_a_unique_name_or_prefix_selects_a_run_among_those_that_the_key_sees(lab, place):
    sites, fleet, name = Sites(lab), Fleet(lab, **PLACES[place]), "news/today%3F"
    node = fleet.nodes[0]
    runs = {
        key: fleet.post("/jobs?name=news/today%3F", {"urls": [sites.url("a")]}, key).body["run_id"]
        for key in (ACME_KEY, RIVAL_KEY)
    }

    def call(method, path, key):
        return node.request(method, path, None, {"Authorization": f"Bearer {key}"})

    path = "/runs/" + name.replace("/", "%2F")
    for key, run in runs.items():
        node.wait_for_run(run)
        assert call("GET", path, key).body["id"] == call("GET", "/runs/0", key).body["id"] == run
        assert call("DELETE", path, key).status == call("POST", path + "/cancel", key).status == 404
    assert call("GET", path, KEY).status == call("GET", "/runs/0", KEY).status == 409
    assert call("GET", "/runs/" + runs[RIVAL_KEY][:-1], ACME_KEY).status == 404
    assert runs[ACME_KEY] in node.cli("runs", runs[ACME_KEY][:-1]).stdout
    assert "whole ID" in node.cli("runs", runs[ACME_KEY][:-1], "--delete", check=False).stderr
    done = fleet.submit("--attach", "news/today?", sites.url("b"), "--json", key=ACME_KEY)
    assert summary(done)["pages"] == 6
    start(fleet, sites.url("c"), "--name", runs[ACME_KEY][:-1])
    assert call("GET", "/runs/" + runs[ACME_KEY][:-1], KEY).status == 409


def test_a_prefix_selects_the_highest_id_that_it_can_begin(lab):
    sites, fleet = Sites(lab), Fleet(lab)
    runs = (fleet.post("/jobs", {"urls": [sites.url("a")]}).body["run_id"] for _ in range(500))
    run = next(run for run in runs if run.endswith("f"))
    assert fleet.nodes[0].run(run[:-1])["id"] == run


@pytest.mark.slow
@pytest.mark.browser
def test_an_operator_steers_a_sharded_job_in_the_dashboard(lab):
    """Set MOCRA_PICTURES to a directory for screenshots."""
    if not shutil.which("chromium"):
        raise Skip("Chromium is not installed: run scripts/bootstrap --test")
    sites, fleet = Sites(lab), Fleet(lab, ENDLESS, **PLACES["shards"])
    flags = ["--delay", "100", "--exclude", "/first/", "-H", "Token: hush", "--name", "news"]
    node, run = fleet.nodes[0], start(fleet, *(sites.url(f"endless{n}") for n in range(4)), *flags)
    variables = {
        "RUN": run,
        "SEED": sites.url("new"),
        "DOMAIN": "endless2.localhost",
        "READ_KEY": f"read-{KEY}",
    }
    pictures = [PICTURES] if PICTURES else []
    command = ["/usr/bin/python3", Path(__file__).with_name("job_page.py"), node.api, JOBS_KEY, *pictures]
    subprocess.run(command, check=True, timeout=300, env=os.environ | variables)
    wait_until("the new site", lambda: ("new", "/page") in sites.seen)
    sites.wait_for_silence("endless2", beside="endless1")
    assert node.get(f"/jobs/{run}")["exclude"] == ["/first/", "<b>bold</b>", "/third/"]
    assert node.run(run)["starts"] == 2
