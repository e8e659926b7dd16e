"""Order, blocks, budgets and shared rate limits."""

import json
import threading
import time

import pytest
from Reachability.network import FAST, Crawl, Reply, Resolver, read_items, run, wait_until


class Web:
    """One server for many names. `serve(host, path)` returns a `Reply`, or None for 404."""

    def __init__(self, lab, names, serve):
        self.lab, self.requests = lab, []

        def respond(request):
            self.requests.append((request.host, request.path))
            return serve(request.host, request.path) or Reply(status=404)

        self.port = lab.serve(respond).port
        self.flags = (*FAST, *Resolver(lab, dict.fromkeys(names, "127.0.0.1")).flags, "-o", "items.jsonl")

    def url(self, host, path="/"):
        return f"http://{host}:{self.port}{path}"

    def crawl(self, *arguments, code=0):
        return json.loads(run(self.lab, "crawl", *self.flags, *arguments, "--json", code=code).stdout)

    def resume(self, *arguments, code=0):
        return self.crawl("--resume", "state", *arguments, code=code)

    def pages(self, host=None):
        return [path for name, path in self.requests if host in (None, name) and path != "/robots.txt"]

    def items(self):
        return [item["url"] for item in read_items(self.lab.directory / "items.jsonl")]


def page(title, targets=(), head=""):
    return Reply(f"<title>{title}</title>{head}" + "".join(f'<a href="{each}">link</a>' for each in targets))


def flat(count):
    """Sites whose pages all link to the same `count` pages."""
    return lambda host, path: (
        None if path == "/robots.txt" else page(host + path, map("/{}".format, range(count)))
    )


def warning(summary, code):
    return next(each for each in summary["warnings"] if each["code"] == code)


def test_a_block_list_covers_subdomains_and_seeds_until_it_is_lifted(lab):
    names = ["good.test", "bad.test", "a.b.bad.test", "notbad.test", "ads.test"]
    web = Web(lab, names, flat(3))
    blocked = lab.directory / "blocked hosts.txt"
    blocked.write_bytes(
        b"\xef\xbb\xbf# mine\r\nBAD.test.\r\n\r\n0.0.0.0\tads.test # banners\r\n::1 localhost"
    )
    summary = web.crawl(*map(web.url, names), "--state", "state", "--block-list", blocked)
    assert {host for host, _ in web.requests} == {"good.test", "notbad.test"}
    assert summary["skipped"]["withdrawn"] == 3, summary
    blocked.write_text("ads.test\n")
    (lab.directory / "more").write_text("other.test")
    web.resume("--block-list", "more")
    assert len(web.pages("bad.test")) == len(web.pages("a.b.bad.test")) == 4 and not web.pages("ads.test")
    assert len(set(web.items())) == len(web.items()) == 16


def test_a_bad_block_list_stops_the_crawl_before_any_request(lab):
    web = Web(lab, ["good.test"], flat(1))
    bad = {b"a.test\nhttp://b.test/\n": "line 2", b"a.test:80 shop": "line 1", "a".encode("utf-32"): "UTF-8"}
    for content, message in bad.items():
        (lab.directory / "list").write_bytes(content)
        arguments = web.url("good.test"), *web.flags, "--no-state", "--block-list", "list"
        assert message in run(lab, "crawl", *arguments, code=2).stderr
    assert not web.requests


@pytest.mark.variants
def test_a_running_crawl_obeys_changes_to_its_block_list(lab):
    finish = threading.Event()

    def serve(host, path):
        if host == "slow.test" and path == "/":
            finish.wait(100)
        return flat(300 if host == "busy.test" else 0)(host, path)

    web, blocked = Web(lab, ["busy.test", "slow.test"], serve), lab.directory / "blocked"
    blocked.write_text("")
    flags = (*web.flags, "--delay", "40")
    patient = [
        "--set",
        "download_config.first_byte_timeout_ms=120000",
        "--set",
        "download_config.timeout=120",
    ]
    crawl = Crawl(
        lab,
        web.url("busy.test"),
        web.url("slow.test"),
        *flags,
        *patient,
        "--state",
        "state",
        "--block-list",
        blocked,
    )
    wait_until("the first pages", lambda: len(web.pages("busy.test")) > 2)
    blocked.write_text("busy.test\n")

    def is_withdrawn():
        return "operator" in run(lab, "why", web.url("busy.test", "/299"), "--state", "state").stdout

    wait_until("the block", is_withdrawn)
    assert len(web.pages("busy.test")) < 301
    # As a download does that starts slowly.
    count = len(web.pages("busy.test"))
    blocked.write_text("")
    time.sleep(1.5)
    blocked.write_text("other.test\n")
    time.sleep(1.5)
    assert len(web.pages("busy.test")) == count
    wait_until("the other pages", lambda: len(web.pages("busy.test")) == 301)
    finish.set()
    crawl.finish()
    assert len(set(web.items())) == len(web.items()) == 302


def test_a_resume_applies_exclusions_and_budgets_to_the_queue(lab):
    web, budget = Web(lab, ["a.test", "b.test"], flat(20)), "frontier.max_pages_per_domain"
    web.crawl(web.url("a.test"), web.url("b.test"), "--state", "state", "--set", f"{budget}=5")
    assert len(web.pages("a.test")) == len(web.pages("b.test")) == 5
    web.resume()
    assert len(web.pages()) == 10
    web.resume("--set", f"{budget}=100", "--exclude", r"b\.test")
    assert (len(web.pages("a.test")), len(web.pages("b.test"))) == (21, 5)
    web.resume("--exclude", "nothing")
    assert len(web.pages()) == len(set(web.items())) == 42


def test_subdomains_cannot_multiply_a_budget_with_robots_files(lab):
    names = [f"s{n}.farm.test" for n in range(100)]
    web = Web(lab, names, lambda host, path: page(host, map(web.url, names)) if path == "/" else None)
    web.crawl(
        web.url(names[0]), "--allow-host", "*", "--no-state", "--set", "frontier.max_pages_per_domain=5"
    )
    assert len(web.pages()) >= 5 and len(web.requests) <= 20, web.requests


def test_pages_without_items_come_last_and_are_reported(lab):
    """Each article also links to another host, whose request shows that the article's links are queued."""
    queued, latest = [threading.Event() for _ in range(20)], [0]

    def serve(host, path):
        if host == "signal.test":
            queued[int(path[1:])].set()
            return page(path)
        if "action=" in path:
            queued[latest[0]].wait(60)
            return page("Action", head='<meta name="robots" content="noindex">')
        number = latest[0] = int(path.removeprefix("/wiki/"))
        actions = [f"/index.php?title={number}&amp;action={name}" for name in ("edit", "history", "info")]
        return page(path, [*actions, f"/wiki/{(number + 1) % 20}", web.url("signal.test", f"/{number}")])

    names = ["wiki.test", "signal.test"]
    web = Web(lab, names, lambda host, path: None if path == "/robots.txt" else serve(host, path))
    flags = ("--allow-host", "signal.test", "--state", "state", "--delay", "100")
    summary = web.crawl(web.url("wiki.test", "/wiki/0"), *flags)
    paths = web.pages("wiki.test")
    assert len(paths) == len(set(paths)) == 80 and len(web.pages("signal.test")) == 20
    # An idle host fetches an action while it waits for the next article's commit. That action is held.
    assert paths.index("/wiki/19") < 50, paths
    assert "--documents" in warning(summary, "wasted_requests")["remedy"]


def test_nofollow_on_links_and_on_a_seed(lab):
    pages = {
        "/": Reply('<a href="/a">a</a> <a rel="nofollow" href="/b">b</a>'),
        "/closed": page("Closed", ["/a"], '<meta name="robots" content="nofollow">'),
    }
    web = Web(lab, ["a.test"], lambda host, path: pages.get(path))
    web.crawl(web.url("a.test"), "--no-state", "--skip-nofollow")
    assert web.pages() == ["/", "/a"]
    assert warning(web.crawl(web.url("a.test", "/closed"), "--no-state"), "seed_nofollow")["count"] == 1


def test_only_equal_content_proves_a_mirror(lab):
    names = ["same.test", "www.same.test", "other.test", "www.other.test"]

    def serve(host, path):
        if path == "/robots.txt":
            return None
        number, bare = int(path[1:] or 0), host.removeprefix("www.")
        canonical = f'<link rel="canonical" href="{web.url(bare, path)}">'
        below = [f"/{n}" for n in (2 * number + 1, 2 * number + 2) if n < 100]
        return page(path if bare == "same.test" else host + path, below, canonical)

    web = Web(lab, names, serve)
    summary = web.crawl(*map(web.url, names), "--state", "state", "--delay", "20")
    assert warning(summary, "mirror")["subject"] == "www.same.test"
    counts = [len(web.pages(name)) for name in names]
    assert counts[0] == counts[2] == counts[3] == 100 > counts[1], counts


def test_hosts_behind_one_rate_limit_back_off_together(lab):
    names, served, lock = [f"blog{n}.platform.test" for n in range(16)], [], threading.Lock()

    def serve(host, path):
        with lock:
            if len(served) >= 4 and time.monotonic() - served[-4] < 1:
                return Reply(status=429, headers={"Retry-After": "1"})
            served.append(time.monotonic())
        return page(host) if path == "/" else None

    web = Web(lab, names, serve)
    summary = web.crawl(*map(web.url, names), "--no-state", "--set", "crawler.request_max_retries=1")
    items = read_items(lab.directory / "items.jsonl")
    assert sorted(item["title"] or "" for item in items) == sorted(names), summary


def test_a_domain_that_takes_most_of_an_open_crawl_is_named(lab):
    def serve(host, path):
        targets = [*map("/{}".format, range(600)), web.url("small.test")]
        return page(host + path, targets if (host, path) == ("large.test", "/") else [])

    web = Web(lab, ["large.test", "small.test"], serve)
    summary = web.crawl(web.url("large.test"), "--allow-host", "*", "--no-state", "--robots", "ignore")
    assert warning(summary, "dominant_domain")["subject"] == "large.test"


@pytest.mark.slow
@pytest.mark.reachability
def test_a_host_keeps_its_queue_while_its_robots_txt_fails_and_others_work(lab):
    def serve(host, path):
        if (host, path) == ("sick.test", "/robots.txt") and web.requests.count((host, path)) <= 4:
            return Reply(status=503)
        if host == "well.test" and path != "/robots.txt":
            count = len(web.pages(host))
            return page(path, [] if web.pages("sick.test") or count > 400 else [f"/{count}"])
        return flat(5)(host, path)

    web = Web(lab, ["sick.test", "well.test"], serve)
    flags = "--delay", "300", "--set", "frontier.trap_guard=false"
    web.crawl(web.url("sick.test"), web.url("well.test"), "--state", "state", *flags)
    assert len(web.pages("sick.test")) == 6
