"""`mocra domains` on a crawl."""

import json
import random
import threading
import time

import pytest
from Reachability.frontier import Web, flat, page
from Reachability.network import Crawl, Reply, redirect, run, wait_until
from serving import Gate

PATIENT = ["--set", "download_config.first_byte_timeout_ms=300000", "--set", "download_config.timeout=300"]


def domains(lab, *arguments, code=0):
    return run(lab, "domains", *arguments, "--state", "state", code=code)


def listing(lab, *arguments):
    found = json.loads(domains(lab, "--json", *arguments).stdout)["domains"]
    return {each.pop("domain"): each for each in found}


def test_a_running_crawl_is_blocked_unblocked_and_given_a_budget(lab):
    finish, names = threading.Event(), ["a.test", "www.a.test", "b.test", "open.test"]

    def serve(host, path):
        if (host, path) == ("open.test", "/"):
            finish.wait(300)
        return flat(30)(host, path)

    web, budget = Web(lab, names, serve), "frontier.max_pages_per_domain=10"
    crawl = Crawl(
        lab, *map(web.url, names), *web.flags, *PATIENT, "--loops", "1", "--state", "state", "--set", budget
    )
    wait_until("the budgets", lambda: len(web.pages()) == 21)
    spent = {"pages": 10, "queued": 0}
    wanted = {"a.test": spent | {"deferred": 52}, "b.test": spent | {"deferred": 21}}
    wanted["open.test"] = {"pages": 0, "queued": 1, "deferred": 0}
    wait_until("the listing", lambda: listing(lab) == wanted)
    deferred = domains(lab, "queue", "b.test", "--deferred").stdout.split()
    assert (
        len(set(deferred)) == 21
        and "mocra domains budget" in run(lab, "why", deferred[0], "--state", "state").stdout
    )

    domains(lab, "block", "A.test", "--reason", "asked")
    domains(lab, "budget", "a.test", "100")
    domains(lab, "budget", "b.test", "20")
    wait_until("the higher budget", lambda: len(web.pages("b.test")) == 20)

    def reasons():
        rows = domains(lab, "queue", "a.test", "--deferred", "--json").stdout.splitlines()
        return [json.loads(row)["reason"] for row in rows]

    wait_until("the block", lambda: reasons() == ["withdrawn"] * 52)
    assert len(web.pages()) == 31 and "override *.a.test: blocked (asked), budget 100" in domains(lab).stdout
    domains(lab, "unblock", "a.test")
    wait_until("the unblocked pages", lambda: len(web.pages("a.test")) == len(web.pages("www.a.test")) == 31)
    finish.set()
    crawl.finish()
    assert len(set(web.items())) == len(web.items()) == 62 + 20 + 10


def test_overrides_hold_for_a_resume_and_for_the_next_crawl(lab):
    web = Web(lab, ["a.test", "b.a.test", "c.test"], flat(1_500))
    seeds = [web.url(name) for name in ("a.test", "b.a.test", "c.test")]
    web.crawl(*seeds, "--state", "state", "--max-pages", "3", "--delay", "1000", code=4)
    assert len(set(domains(lab, "queue").stdout.split())) == 4_500
    assert [each["queued"] for each in listing(lab, "--sort", "queued").values()] == [3_000, 1_500]
    domains(lab, "block", "a.test", "--host")
    domains(lab, "budget", "c.test", "1")
    domains(lab, "budget", "a.test", "4")
    domains(lab, "delay", "a.test", "300")
    began = time.monotonic()
    web.resume("--max-pages", "100", "--delay", "0")
    assert [len(web.pages(name)) for name in ("a.test", "b.a.test", "c.test")] == [1, 3, 1]
    assert time.monotonic() - began > 0.6
    web.crawl(*seeds, "--state", "state", "--fresh", "--depth", "0")
    assert len(web.pages("a.test")) == 1

    for arguments, text in {
        ("budget", "b.a.test", "5"): "use a.test",
        ("budget", "a.test", "many"): "accepted",
        ("unblock", "a.test"): "no block of its own",
        ("block", "a.test/page"): "not a domain",
        ("ls", "--run", "1"): "--api",
    }.items():
        assert text in domains(lab, *arguments, code=2).stderr, arguments


def test_a_schedule_is_steered_while_it_waits(lab):
    web = Web(lab, ["a.test", "b.test"], flat(0))
    crawl = Crawl(lab, web.url("a.test"), *web.flags, "--every", "0 3 29 2 *", "--state", "state")
    wait_until("the schedule", (lab.directory / "state/schedules.json").exists)
    domains(lab, "block", "a.test.")
    for name in (".a.test", "a.test,b.test", "a..test"):
        domains(lab, "block", name, code=2)
    assert list(json.loads((lab.directory / "state/hosts.json").read_text())) == ["*.a.test"]
    assert crawl.process.poll() is None


def test_a_seed_lists_ranks_become_weights(lab):
    web = Web(lab, ["a.test", "b.test"], flat(1))
    first, last = web.url("a.test"), web.url("b.test")
    for text in (f"1,{first}\n1000,{last}\n", f'url,Rank\n{last},"1,000"\n{first},1\n'):
        (lab.directory / "ranks.csv").write_text(text)
        web.crawl("--from", "ranks.csv", "--allow-host", "*", "--state", "state", "--fresh")
        weights = {name: each["weight"] for name, each in listing(lab).items()}
        assert weights["a.test"] > 100 > 3 > weights["b.test"], weights


def test_weights_survive_a_resume(lab):
    def serve(host, path):
        return page(host + path, [web.url("linked.test"), *map("/{}".format, range(20))])

    web = Web(lab, ["seed.test", "linked.test"], serve)
    web.crawl(web.url("seed.test"), "--allow-host", "*", "--state", "state", "--max-pages", "30", code=4)
    assert listing(lab)["linked.test"]["weight"] == 2
    domains(lab, "block", "seed.test")
    web.resume("--max-pages", "100")
    assert listing(lab)["linked.test"] == {"weight": 2, "pages": 21, "queued": 0, "deferred": 0}


@pytest.mark.reachability
def test_blocks_and_the_ledger_hold_through_kills(lab):
    kills, count = (50, 600) if lab.options.full else (4, 60)
    names = [f"{sub}.d{n}.test" for n in range(4) for sub in ("x", "y")]
    gate, rng = Gate(), random.Random(1)
    web = Web(lab, names, lambda host, path: gate.enter() or flat(count)(host, path))
    web.crawl(*map(web.url, names), "--state", "state", "--max-pages", "8", "--loops", "2", code=4)
    for _ in range(kills):
        blocked = f"d{rng.randrange(4)}.test"
        domains(lab, "block", blocked)
        before = len(web.requests)
        with gate.after(rng.randrange(1, 40)):
            crawl = Crawl(lab, *web.flags, "--resume", "state", "--max-pages", "-", "--delay", "20")
            gate.wait()
            crawl.process.kill()
            crawl.process.wait()
        assert not any(host.endswith(blocked) for host, _ in web.requests[before + len(names) :])
        domains(lab, "unblock", blocked)
    ledger = web.resume("--delay", "0")["ledger"]
    assert (
        ledger["discovered"] == ledger["done"] == len(set(web.items())) == len(web.items()) == 8 * (count + 1)
    )
    run(lab, "verify", "state")


def test_a_block_during_the_fetch_of_robots_txt_loses_no_page(lab):
    blocked, finish = threading.Event(), threading.Event()

    def serve(host, path):
        if (host, path) == ("a.test", "/robots.txt") and not blocked.is_set():
            blocked.wait(300)
            return redirect("/moved.txt")
        if (host, path) == ("open.test", "/"):
            finish.wait(300)
        return flat(3)(host, path)

    web = Web(lab, ["a.test", "open.test"], serve)
    crawl = Crawl(lab, web.url("a.test"), web.url("open.test"), *web.flags, *PATIENT, "--state", "state")
    wait_until("robots.txt", lambda: ("a.test", "/robots.txt") in web.requests)
    domains(lab, "block", "a.test")
    wait_until("the block", lambda: listing(lab).get("a.test", {}).get("deferred"))
    blocked.set()
    # Leaves time for the redirect, which meets the block.
    time.sleep(1.5)
    domains(lab, "unblock", "a.test")
    wait_until("the unblocked pages", lambda: {"/0", "/1", "/2"} <= set(web.pages("a.test")))
    finish.set()
    crawl.finish()


def test_each_resume_tries_more_subdomains_of_a_domain_with_budget_left(lab):
    names = [f"s{n}.a.test" for n in range(30)]
    web = Web(lab, names, lambda host, path: Reply("User-agent: *\nDisallow: /"))
    web.crawl(*map(web.url, names), "--state", "state", "--set", "frontier.max_pages_per_domain=5", code=1)
    assert len(web.requests) == 10
    web.resume(code=1)
    assert len(set(web.requests)) == 20
