"""Jobs with a history or a schedule, and the two commands for a complaint."""

import json
import time

import pytest
from Content.sites import article
from harness import wait_until
from Jobs.index import ChangingWeb, Index, documents
from Jobs.support import ACME_KEY, Fleet, crawl, run_of, summary
from Reachability.network import isolated, site_on_port

CLUSTER = [pytest.mark.slow, pytest.mark.cluster]
PLACES = [
    pytest.param({}, id="node"),
    pytest.param({"size": 2}, id="cluster", marks=CLUSTER),
    pytest.param({"size": 2, "shards": 4}, id="shards", marks=CLUSTER),
]
LOCAL = ["--allow-private", "--delay", "0", "--robots", "ignore", "--disk-reserve", "0"]


def changes(rows):
    return sorted((row["change"], row["url"]) for row in rows)


def local_rows(lab, *flags, code=0):
    done = crawl(lab, *flags, *LOCAL)
    assert done.returncode == code, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


def latest(fleet, name="web"):
    return fleet.nodes[0].get(f"/runs/{name}")


def wait_for_passes(fleet, count):
    """Waits until this many passes have begun and ended."""
    wanted = latest(fleet)["pass"]["number"] + count + 1
    wait_until(f"pass {wanted}", lambda: latest(fleet)["pass"]["number"] >= wanted)


@pytest.mark.parametrize("place", PLACES)
def test_a_schedule_keeps_an_index_fresh_until_its_history_is_deleted(lab, place):
    web, index = ChangingWeb(lab, sites=2, pages=7), Index(lab)
    fleet = Fleet(lab, {"sinks": [index.sink]}, **place)
    node = fleet.nodes[-1]
    job = ["--from", web.ranks(lab.directory / "ranks.csv"), "--changes", "--name", "web"]
    first = fleet.submit(*job, "--every", "@every 1s", "--detach").stdout.strip()
    wait_until("the first pass", lambda: len(index.rows) == 14)
    refused = fleet.submit(*job)
    assert refused.returncode == 2 and "--attach" in refused.stderr
    deleted = web.change(edits=2, deletions=1, additions=1)
    wait_until("the removal", lambda: index.urls("removed") == deleted)
    wait_for_passes(fleet, 1)
    assert documents(index.rows) == documents(local_rows(lab, *job[:2], "--no-state"))

    # Any pass stands for its job.
    node.cli("runs", first, "--stop")
    last = latest(fleet)
    assert last["is_stopped"] and "is_scheduled" not in last
    time.sleep(1.5)
    passes = sorted(node.runs(), key=lambda run: run["pass"]["number"])
    assert passes[-1]["id"] == last["id"]
    for before, after in zip(passes, passes[1:], strict=False):
        assert before["ended_at"] <= after["created_at"]
    assert "earlier pass" in fleet.post(f"/runs/{first}/resume", None).body["error"]["message"]
    node.cli("runs", "web", "--resume")
    wait_for_passes(fleet, 0)
    node.cli("runs", "web", "--stop")

    last = latest(fleet)["id"]
    assert "--delete-history" in node.cli("runs", last, "--delete", check=False).stderr
    node.cli("runs", last, "--delete-history")
    assert summary(fleet.submit(*job, "--json"))["changes"]["new"] == 14


def test_a_history_belongs_to_its_account_and_name_and_outlives_its_runs(lab):
    web = ChangingWeb(lab, sites=1, pages=7)
    sinks = [{"type": "jsonl", "name": name, "path": name + "-{run}.jsonl"} for name in ("items", "other")]
    fleet = Fleet(lab, {"store": {"retention": {"runs": 1}}, "sinks": sinks})
    node, job = fleet.nodes[0], [web.sites[0], "--changes", "-o", "sink:items", "--json"]

    def new(*flags, **options):
        return summary(fleet.submit(*job, *flags, **options))["changes"]["new"]

    assert "--name" in fleet.submit(*job).stderr
    assert "--name" in fleet.post("/jobs", {"urls": web.sites, "changes": True}).body["error"]["message"]
    assert [new("--name", "web"), new("--name", "web"), new("--name", "copy")] == [7, 0, 7]
    assert new("--name", "web", key=ACME_KEY) == 7
    refusals = {
        "other seeds": [*job, web.sites[0] + "/1"],
        "other outputs": [*job, "-o", "sink:other"],
        "add --changes": [web.sites[0]],
    }
    for text, flags in refusals.items():
        done = fleet.submit(*flags, "--name", "web")
        assert done.returncode == 2 and text in done.stderr
    run = node.runs("account=acme")[0]
    assert node.get("/accounts/acme")["usage"]["bytes"] == run["figures"]["bytes"] + 7 * 1000

    wait_until("retention", lambda: node.post("/control/reload") and len(node.runs()) == 3)
    node.stop()
    lab.mocra("backup", "snapshot", "--data-dir", node.data, "-o", lab.directory / "backup.tar.zst")
    node.wipe()
    lab.mocra("restore", lab.directory / "backup.tar.zst", "--data-dir", node.data)
    node.start()
    wait_until("a ready node", lambda: node.get("/ready"))
    # The outputs may be ahead of a restored history, so its first pass writes every item again.
    restored = summary(fleet.submit(*job, "--name", "web"))
    assert "history_restored" in {warning["code"] for warning in restored["warnings"]}
    assert restored["items"] == 7 and new("--name", "web") == 0
    node.cli("accounts", "erase", "acme", "--yes")
    assert [new("--name", "web", key=ACME_KEY), new("--name", "web")] == [7, 0]


@pytest.mark.parametrize("place", [PLACES[0], PLACES[2]])
def test_a_local_history_moves_to_a_node_with_its_keys_and_blocks(lab, place):
    web, index = ChangingWeb(lab, sites=3, pages=7), Index(lab)
    job = [*web.sites, "--changes"]
    rows = local_rows(lab, *job, "--state", "state")
    lab.mocra("domains", "block", "127.0.7.3", "--state", lab.directory / "state")
    fleet = Fleet(lab, {"sinks": [index.sink]}, **place)
    moving = ["--resume", "state", "--name", "web"]
    assert "omit --account" in fleet.submit(*moving, key=ACME_KEY).stderr
    assert fleet.submit(*moving).returncode in (0, 3)
    edited = web.sites[0] + "/1"
    web.pages[edited] += 1
    web.log.clear()
    fleet.submit(*job, "--name", "web")
    assert changes(index.rows) == [("changed", edited)]
    assert index.rows[0]["_mocra_key"] in {row["_mocra_key"] for row in rows if row["url"] == edited}
    assert {request.host for request in web.log} == {"127.0.7.1", "127.0.7.2"}


def test_a_local_crawl_gains_changes_and_keeps_its_queue(lab):
    web = ChangingWeb(lab, sites=1, pages=9)
    local_rows(lab, web.sites[0], "--state", "state", "--max-pages", "4", code=4)
    assert crawl(lab, "--resume", "state", "--revisit", "1h..2h").returncode == 2
    rest = local_rows(lab, "--resume", "state", "--changes", "--max-pages", "-")
    assert len(rest) == 5 and len(web.log) == 9
    rows = rest + local_rows(lab, web.sites[0], "--state", "state", "--changes")
    assert changes(rows) == sorted(("new", url) for url in [*web.pages, web.sites[0] + "/"])


@pytest.mark.parametrize("place", [PLACES[0], PLACES[2]])
def test_a_continuous_job_revisits_within_its_rate_limit(lab, place):
    web, index = ChangingWeb(lab, sites=1, pages=4), Index(lab)
    fleet = Fleet(lab, {"sinks": [index.sink], "download_config": {"rate_limit": 50}}, **place)
    job = [web.sites[0], "--revisit", "1s..2s", "--name", "web", "--detach", "--set"]
    assert "can only lower" in fleet.submit(*job, "download_config.rate_limit=51").stderr
    fleet.submit(*job, "download_config.rate_limit=10")
    wait_until("the first rows", lambda: len(index.rows) == 4)
    web.pages[web.sites[0] + "/1"] += 1
    wait_until("the change", lambda: index.urls("changed") == [web.sites[0] + "/1"])
    assert web.log[3].at - web.log[0].at > 0.15
    # A block that comes during a pass.
    fleet.nodes[0].cli("domains", "block", "127.0.7.1", "--remove")
    wait_until("the removals", lambda: not documents(index.rows))
    fleet.nodes[0].cli("domains", "unblock", "127.0.7.1")
    wait_until("their return", lambda: len(documents(index.rows)) == 4)


@pytest.mark.parametrize("place", [PLACES[0], PLACES[2]])
def test_a_complaint_is_listed_and_removed_through_the_api(lab, place):
    web, index = ChangingWeb(lab, sites=2, pages=4), Index(lab)
    fleet = Fleet(lab, {"sinks": [index.sink]}, **place)
    node = fleet.nodes[-1]
    job = ["--from", web.ranks(lab.directory / "ranks.csv"), "--changes", "--name", "web"]
    runs = [run_of(fleet.submit(*job)) for _ in range(2)]
    own = sorted(url for url in documents(index.rows) if "//127.0.7.2:" in url)
    listed = map(json.loads, node.cli("log", "--domain", "127.0.7.2", "--json").stdout.splitlines())
    assert sorted((row["run"], row["url"]) for row in listed) == [(run, url) for run in runs for url in own]
    exported = node.cli("domains", "export", "--run", "web").stdout.splitlines()
    assert [line.split(",")[1] for line in exported] == ["domain", "127.0.7.1", "127.0.7.2"]

    node.cli("domains", "block", "127.0.7.2", "--remove")
    for expected in (len(own), 0, 0):
        assert json.loads(fleet.submit(*job, "--json").stdout)["changes"]["removed"] == expected
    assert index.urls("removed") == own
    node.cli("domains", "unblock", "127.0.7.2")
    assert summary(fleet.submit(*job, "--json"))["changes"]["new"] == len(own)
    assert len(documents(index.rows)) == 8


@isolated
def test_a_domain_covers_its_subdomains_and_a_fallback_is_no_failure(lab):
    site_on_port(lab, {"/": article("bees")}, "127.0.0.1", 80)
    hosts, state = ["site.test", "shop.site.test", "othersite.test"], lab.directory / "state"
    job = [*hosts, "--changes", "--state", state]
    job += [word for host in hosts for word in ("--resolve", f"{host}:*:127.0.0.1")]
    assert len(documents(local_rows(lab, *job))) == 3
    listed = lab.mocra("log", "--state", state, "--domain", "site.test", "--json").stdout.splitlines()
    fetched = [row["url"] for row in map(json.loads, listed) if row.get("status") == 200]
    assert sorted(fetched) == ["http://shop.site.test/", "http://site.test/"]
    assert len(listed) == 4 and not lab.mocra("log", "--state", state, "--failed").stdout
    lab.mocra("domains", "block", "site.test", "--remove", "--state", state)
    rows = [json.loads(line) for line in crawl(lab, *job, *LOCAL).stdout.splitlines()]
    assert changes(rows) == [("removed", url) for url in sorted(fetched)]


@pytest.mark.slow
@pytest.mark.cluster
def test_a_sharded_log_has_more_than_a_page_of_one_domain(lab):
    web = ChangingWeb(lab, sites=2, pages=1100)
    fleet = Fleet(lab, size=2, shards=4)
    fleet.submit(*web.sites)
    for node in fleet.nodes:
        assert len(set(node.cli("log", "--domain", "127.0.7.2").stdout.splitlines())) == 1100


@pytest.mark.slow
@pytest.mark.cluster
def test_a_cluster_takes_recrawls_once_all_members_can_run_them(lab):
    web, fleet = ChangingWeb(lab, sites=1, pages=2), Fleet(lab, {"raft": {"max_command_version": 9}}, size=2)

    def upgrade(node):
        node.stop()
        node.configure({"raft": {"max_command_version": None}})
        node.start()
        fleet.cluster.wait_healthy()

    upgrade(fleet.nodes[0])
    job = [web.sites[0], "--name", "web"]
    for flags in (["--changes"], ["--every", "@daily"], ["--set", "download_config.rate_limit=5"]):
        done = fleet.submit(*job, *flags)
        assert done.returncode == 2 and "needs command version 10" in done.stderr
    assert "version 10" in fleet.nodes[0].cli("domains", "block", "a.test", "--remove", check=False).stderr
    assert fleet.submit(web.sites[0]).returncode == 0
    upgrade(fleet.nodes[1])
    wait_until("the job", lambda: fleet.submit(*job, "--changes").returncode == 0)


def test_a_name_exports_the_last_whole_pass(lab):
    web, fleet = ChangingWeb(lab, sites=2, pages=4), Fleet(lab)
    node, job = fleet.nodes[0], [*web.sites, "--changes", "--name", "web"]
    fleet.submit(*job)
    whole = node.cli("domains", "export", "--run", "web").stdout
    assert len(whole.splitlines()) == 3
    running = fleet.submit(*job, "--delay", "1m", "--detach").stdout.strip()
    assert node.cli("domains", "export", "--run", "web").stdout == whole
    assert node.cli("domains", "export", "--run", running, check=False).stdout != whole


def test_a_move_that_moves_nothing_fails(lab):
    web, fleet = ChangingWeb(lab, sites=1, pages=3), Fleet(lab)
    run = run_of(fleet.submit(web.sites[0], "--max-pages", "1"))
    answer = fleet.post(f"/jobs/{run}/move", None)
    assert answer.status == 409 and "no cluster with shards" in answer.body["error"]["message"]
    assert fleet.nodes[0].run(run)["state"] == "limited"
