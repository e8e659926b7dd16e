"""What blocks and budgets do to lists, to late seeds and to runs of several modules."""

import json
import threading

from harness import site_module
from Reachability.frontier import Web, page
from Reachability.network import Crawl, Reply, read_items, redirect, run, wait_until, write_list
from Reachability.steering import PATIENT, listing


def test_a_list_retries_its_refused_inputs_once_they_are_allowed(lab):
    def serve(host, path):
        if path == "/robots.txt":
            return Reply("User-agent: *\nDisallow: /private", "text/plain")
        return redirect(web.url("blocked.test", "/target")) if path == "/hop" else page(path)

    def outcomes():
        """The outcomes of each input, by attempt."""
        found = [[] for _ in inputs]
        for row in read_items(lab.directory / "items.jsonl"):
            found[row["input_line"] - 1].append(row.get("error") or row["status"])
            assert row["input_attempt"] == len(found[row["input_line"] - 1]), row
        return found

    web, blocked = Web(lab, ["many.test", "blocked.test", "other.test"], serve), lab.directory / "blocked"
    inputs = [web.url("many.test", f"/{n}") for n in range(3)] + [web.url("blocked.test")]
    inputs += [web.url("other.test", "/private"), web.url("other.test", "/hop"), "invalid"]
    blocked.write_text("blocked.test\n")
    flags = "--list", "--state", "state", "--block-list", blocked, "--set", "frontier.max_pages_per_host=2"
    web.crawl("--from", write_list(lab, inputs), *flags)
    first = [[200], [200], ["budget"], ["scope"], ["robots"], ["scope"], ["invalid_url"]]
    assert outcomes() == first

    web.resume("--set", "frontier.max_pages_per_host=9")
    assert outcomes() == first
    web.resume("--retry-failed")
    assert not web.pages("blocked.test")
    blocked.write_text("# empty\n")
    web.resume("--retry-failed")
    web.resume("--retry-failed")
    lifted = ["scope", "scope", 200]
    assert outcomes() == [[200], [200], ["budget", 200], lifted, ["robots"], lifted, ["invalid_url"]]
    assert sorted(web.pages("many.test")) == ["/0", "/1", "/2"]


def test_a_seed_that_joins_a_held_host_is_named(lab):
    is_held = threading.Event()
    lab.callback(is_held.set)

    def serve(host, path):
        if path != "/robots.txt":
            is_held.wait(100)
            return redirect(web.url("blocked.test", "/late"))

    web = Web(lab, ["slow.test", "blocked.test"], serve)
    flags = "--state", "state", "--block-list", write_list(lab, ["blocked.test"]), *PATIENT
    crawl = Crawl(lab, web.url("slow.test"), web.url("blocked.test"), *web.flags, *flags)
    wait_until("the hold", lambda: web.pages() and listing(lab)["blocked.test"]["deferred"] == 1)
    is_held.set()
    crawl.process.wait(60)
    assert web.url("blocked.test", "/late") in crawl.path.read_text()


def test_a_budget_holds_a_host_that_has_pages_of_a_suspended_module(lab):
    is_held, is_fixed = threading.Event(), threading.Event()
    lab.callback(is_held.set)

    def serve(host, path):
        if path == "/robots.txt":
            return None
        if path.startswith("/strict"):
            return Reply("<h1>fixed</h1>" if is_fixed.is_set() else "no heading")
        if host == "late.test":
            is_held.wait(100)
        number = int(path[1:])
        has_next = number < (5 if host == "late.test" else 11)
        return Reply(f"<h1>{path}</h1>" + f'<a href="/{number + 1}">next</a>' * has_next)

    web = Web(lab, ["both.test", "late.test"], serve)
    strict = [web.url("both.test", f"/strict{n}") for n in range(30)]
    modules = [
        site_module("strict", *strict, options={"max_errors": 1}),
        site_module("chains", web.url("both.test", "/0"), web.url("late.test", "/0")),
    ]
    flags = ["--module", lab.node("file", {"modules": modules}).write_config(), *web.flags, *PATIENT]
    flags += ["--state", "state", "--concurrency", "1", "--set", "crawler.request_max_retries=0"]
    crawl = Crawl(lab, *flags, "--set", "frontier.max_pages_per_host=10")
    wait_until("the hold", lambda: len(web.pages()) > 10 and listing(lab)["both.test"]["queued"] == 0)
    is_held.set()
    assert crawl.process.wait(60) == 4, crawl.path.read_text()
    assert len(web.pages("late.test")) == 6

    is_fixed.set()
    run(lab, "dlq", "requeue", "--all", "--state", "state")
    resumed = run(lab, "crawl", "--resume", "state", "--set", "frontier.max_pages_per_host=99", "--json")
    assert json.loads(resumed.stdout)["ledger"]["filtered"] == 0
    assert len(set(web.items())) == len(web.items()) == 30 + 12 + 6
