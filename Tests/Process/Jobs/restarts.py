"""What a node shows of its runs after a restart."""

import threading

from Content.sites import Reply, Site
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
    node.start()
    figures = node.runs()[0]["figures"]
    assert (figures["pages"], figures["ledger"]["done"], figures["ledger"]["discovered"]) == (2, 2, 3)
