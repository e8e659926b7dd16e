"""Finished runs that have left a node's memory."""

import json
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import Cluster, site_module, wait_until

pytestmark = pytest.mark.cluster

# More than a node keeps in memory.
LATER_RUNS = 270


def modules(origin):
    return [site_module(name, origin.url(1), cron="0 0 29 2 *") for name in ("pages", "filler")]


def add_cancelled_runs(node, count=LATER_RUNS):
    """These cost no crawl."""
    node.post("/control/pause", {"scope": "module:filler"})

    def add(_):
        run = node.dispatch("filler", account="zeta")
        node.post(f"/runs/{run}/cancel")
        return run

    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(add, range(count)))


def early_runs(node, origin):
    """One run that has completed, and one with a dead letter."""
    origin.broken.add(origin.url(2))
    good = node.dispatch("pages", seeds=[origin.url(1)], account="acme", idempotency_key="order-1")
    bad = node.dispatch("pages", seeds=[origin.url(2)], account="acme")
    return node.wait_for_run(good), node.wait_for_run(bad)


def test_archived_runs_behave_like_recent_ones(lab):
    origin = lab.origin()
    node = lab.node("node", {"modules": modules(origin)}).start()
    good, bad = early_runs(node, origin)
    usage = node.get("/accounts/acme")
    later = add_cancelled_runs(node)
    node.kill()
    node.start()
    assert (node.run(good["id"]), node.run(bad["id"])) == (good, bad)
    assert [run["id"] for run in node.runs()] == sorted([good["id"], bad["id"], *later], reverse=True)
    for query in ("account=acme", "module=pages", "state=completed&module=pages"):
        assert node.runs(query) == [bad, good], query
    assert node.runs("account=acme&module=filler") == []
    page = node.get("/runs?account=acme&limit=1")
    assert node.get(f"/runs?account=acme&cursor={page['next']}") == {"runs": [good]}
    assert node.get("/accounts/acme") == usage
    assert node.metric("mocra_runs") == 2 + LATER_RUNS
    assert node.dispatch("pages", account="acme", idempotency_key="order-1") == good["id"]
    assert node.request("POST", f"/runs/{good['id']}/cancel").status == 409
    assert node.get(f"/why?url={origin.url(1)}")["runs"][0]["run"] == good["id"]

    # A new run must not get the rows of an archived one.
    new = node.wait_for_run(node.dispatch("pages", seeds=[origin.url(3)]))
    logs = [node.get(f"/runs/{run['id']}/logs")["fetches"] for run in (good, new)]
    assert [[fetch["url"] for fetch in log] for log in logs] == [[origin.url(1)], [origin.url(3)]]

    origin.broken.clear()
    (letter,) = node.get("/dlq/messages")["messages"]
    node.post(f"/dlq/messages/{letter['id']}/requeue")
    wait_until("the requeued page", lambda: node.get("/accounts/acme")["usage"]["items"] == 2)
    node.wait_for_run(bad["id"])
    assert node.get("/accounts/acme")["usage"]["runs"] == {"completed": 2}

    node.stop()
    lab.mocra("verify", node.data)
    lab.mocra("backup", "snapshot", "--data-dir", node.data, "-o", lab.directory / "backup.tar.zst")
    lab.mocra("restore", lab.directory / "backup.tar.zst", "--data-dir", lab.directory / "restored")
    assert json.loads((lab.directory / "restored/runs" / good["id"] / "run.json").read_text()) == good

    node.start()
    assert node.call("DELETE", "/accounts/acme")["runs"] == 2
    assert node.runs("account=acme") == [] and not (node.data / "runs" / good["id"]).exists()
    node.configure({"store": {"retention": {"runs": 1}}})
    node.stop()
    node.start()

    def are_removed():
        node.post("/control/reload")
        return not any((node.data / "runs").glob("0*"))

    wait_until("retention", are_removed)
    assert node.runs() == [] and node.get("/accounts") == {"accounts": []}


@pytest.mark.slow
def test_a_cluster_adopts_archived_runs_and_reopens_them(lab):
    origin = lab.origin()
    node = lab.node("n1", {"modules": modules(origin)}).start()
    _, bad = early_runs(node, origin)
    add_cancelled_runs(node)
    node.stop()
    cluster = Cluster(lab)
    cluster.enroll(node)
    cluster.start()
    wanted = {"completed": 2, "cancelled": LATER_RUNS}
    wait_until("the adoption", lambda: Counter(run["state"] for run in node.runs()) == wanted)
    assert len(node.runs("account=acme")) == 2
    node.stop()
    node.start()
    cluster.wait_healthy()
    origin.broken.clear()
    (letter,) = node.get("/dlq/messages")["messages"]
    node.post(f"/dlq/messages/{letter['id']}/requeue")
    wait_until("the requeued page", lambda: node.run(bad["id"])["figures"]["items"] == 1)
