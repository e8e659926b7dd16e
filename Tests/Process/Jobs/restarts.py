"""What a node has stored of its runs, and shows of them after a restart."""

import json
import threading

from Content.sites import Reply, Site
from Content.sites import run as run_mocra
from harness import Lab, site_module, wait_until

HOME = "<h1>Home</h1><a href=/a>a</a> <a href=/last>last</a>"


def test_a_killed_run_has_its_pages_as_soon_as_the_node_answers(lab: Lab) -> None:
    site, release = Site(lab, {"/": Reply(HOME), "/a": Reply("<h1>A</h1>")}), threading.Event()
    lab.callback(release.set)
    site.observers.append(lambda request: request.path == "/last" and release.wait())
    node = lab.node("n1", {"modules": [site_module("site", site.url + "/")]}).start()
    run = node.dispatch("site")
    wait_until("two pages", lambda: node.run(run)["figures"]["ledger"]["done"] == 2)
    node.kill()
    # A crash may leave a run without its record file.
    (node.data / "runs" / run / "run.json").unlink(missing_ok=True)
    refusal = run_mocra(lab, "dlq", "requeue", "--all", "--state", node.data / "runs" / run, code=2)
    assert "change it through the node's API" in refusal.stderr, refusal.stderr
    node.start()
    figures = node.runs()[0]["figures"]
    assert (figures["pages"], figures["ledger"]["done"], figures["ledger"]["discovered"]) == (2, 2, 3)


def test_a_run_that_starts_at_once_is_stored_when_it_is_accepted(lab: Lab) -> None:
    site, release = Site(lab, {"/": Reply("<h1>Home</h1>")}), threading.Event()
    lab.callback(release.set)
    site.observers.append(lambda _: release.wait())
    node = lab.node("n1", {"modules": [site_module("site", site.url + "/")]}).start()
    wait_until("the warm-up", lambda: node.get("/ready"))
    run = node.dispatch("site")
    node.kill()
    release.set()
    node.start()
    assert node.wait_for_run(run)["starts"] == 2
    assert json.loads((node.data / "runs" / run / "run.json").read_text())["state"] == "completed"
    assert len((node.data / "runs" / run / "items.jsonl").read_text().splitlines()) == 1


def test_a_run_whose_record_cannot_be_written_does_not_start(lab: Lab) -> None:
    site = Site(lab, {"/": Reply("<h1>Home</h1>")})
    config = {"modules": [site_module("site", site.url + "/")], "crawler": {"task_concurrency": 1}}
    node = lab.node("n1", config).start()
    wait_until("the warm-up", lambda: node.get("/ready"))
    (runs := node.data / "runs").rmdir()
    runs.touch()
    assert node.request("POST", "/tasks/dispatch", {"module": "site"}).status >= 500
    runs.unlink()
    runs.mkdir()
    run = node.wait_for_run(node.dispatch("site"))
    assert (node.runs(), site.paths) == ([run], ["/"])


def test_runs_that_are_cancelled_as_they_begin_end(lab: Lab) -> None:
    """A cancellation then often meets the end of the lane's last worker."""
    site, release = Site(lab, {}), threading.Event()
    lab.callback(release.set)
    site.observers.append(lambda _: release.wait())
    node = lab.node("n1", {"api": {"scrape": True}, "politeness": {"robots": "obey"}}).start()
    wait_until("the warm-up", lambda: node.get("/ready"))
    for turn in range(60):
        run = node.post("/v2/crawl", {"url": site.url})["id"]
        for _ in range(turn % 4):
            node.get("/live")
        node.post(f"/runs/{run}/cancel")
        wait_until("the end of the run", lambda run=run: node.run(run)["state"] == "cancelled", interval=0.01)
