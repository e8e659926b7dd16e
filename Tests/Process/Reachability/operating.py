"""`mocra seed`, `--metrics`, `--links` and `mocra domains export`."""

import csv
import json
import re
import socket
import threading
import urllib.error
import urllib.request

import pytest
from Reachability.frontier import Web, flat, page
from Reachability.network import FAST, Crawl, Reply, read_items, run, wait_until
from Reachability.steering import PATIENT, domains, listing


def held_web(lab, names, serve):
    """The page of hold.test keeps a crawl running until the returned event is set."""
    finish = threading.Event()
    lab.callback(finish.set)

    def respond(host, path):
        if (host, path) == ("hold.test", "/"):
            finish.wait(300)
        return flat(0)(host, path) if host == "hold.test" else serve(host, path)

    return Web(lab, ["hold.test", *names], respond), finish


def start(lab, web, *arguments):
    crawl = Crawl(lab, web.url("hold.test"), *web.flags, *PATIENT, "--state", "state", *arguments)
    wait_until("the crawl", lambda: web.pages("hold.test"))
    return crawl


def seed(lab, *arguments, code=0):
    return run(lab, "seed", *arguments, "--state", "state", code=code).stderr


def test_added_seeds_widen_the_scope_of_a_running_crawl_and_survive_a_kill(lab):
    def serve(host, path):
        if (host, path) == ("c.test", "/"):
            finish.wait(300)
        twin = web.url("www." + host.removeprefix("www."), "/twin")
        return page(host + path, ["/1", twin, web.url("outside.test")])

    names = [prefix + name for name in ("a.test", "b.test", "c.test") for prefix in ("", "www.")]
    web, finish = held_web(lab, [*names, "outside.test"], serve)
    crawl = start(lab, web, "--loops", "2")
    (lab.directory / "more.txt").write_text(f"{web.url('b.test')}\n{web.url('hold.test')}\n")
    assert "3 seeds" in seed(lab, web.url("a.test"), "--from", "more.txt")
    wait_until("the seeds' pages", lambda: len(web.pages()) == 1 + 2 * 4)
    seed(lab, web.url("c.test"))
    wait_until("the next seed", lambda: web.pages("c.test"))
    crawl.process.kill()
    crawl.process.wait()
    finish.set()
    web.resume()
    assert len(set(web.items())) == len(web.items()) == 1 + 3 * 4
    assert not web.pages("outside.test")
    assert not list((lab.directory / "state/added-seeds").iterdir())


def test_an_added_seed_gets_credentials_and_is_stored_encrypted(lab):
    tokens, finish = {}, threading.Event()
    lab.callback(finish.set)

    def serve(request):
        tokens[request.path] = request.headers["Authorization"]
        if request.path == "/hold":
            finish.wait(300)
        return page(request.path, [other.base_url + "/linked"])

    first, added, other = lab.serve(serve), lab.serve(serve, "127.0.0.2"), lab.serve(serve, "127.0.0.2")
    (lab.directory / "key").write_bytes(bytes(range(32)))
    settings = ("enabled=true", "kms_provider=local", f"kms_key_id={lab.directory}/key")
    flags = [f"--set=encryption.{each}" for each in settings] + ["-H", "Authorization: x", "-o", "out.jsonl"]
    crawl = Crawl(lab, first.base_url + "/hold", *FAST, *PATIENT, *flags, "--state", "state")
    wait_until("the crawl", lambda: "/hold" in tokens)
    seed(lab, added.base_url + "/private")
    wait_until("the seed's link", lambda: "/linked" in tokens)
    assert (tokens["/private"], tokens["/linked"]) == ("x", None)
    [copy] = lab.directory.glob("state/added-seeds/*/*.seed-copy")
    assert b"private" not in copy.read_bytes()
    finish.set()
    crawl.finish()


def test_seeds_for_an_ended_crawl_wait_for_its_next_start(lab):
    web = Web(lab, ["a.test", "b.test", "c.test", "d.test"], flat(1))
    first = (web.url("a.test"), "--state", "state")
    web.crawl(*first)
    assert "--resume state" in seed(lab, web.url("b.test"))
    web.resume()
    assert [len(web.pages(name)) for name in ("a.test", "b.test")] == [2, 2]

    seed(lab, web.url("c.test"))
    (lab.directory / "list.txt").write_text(web.url("a.test"))
    as_list = ("crawl", "--from", "list.txt", "--list", "--state", "state", *web.flags)
    assert "waiting seeds" in run(lab, *as_list, code=2).stderr
    web.crawl(*first)
    assert [len(web.pages(name)) for name in ("b.test", "c.test")] == [2, 2]

    assert "no seed" in seed(lab, code=2)
    seed(lab, "ftp://a.test/", code=2)
    seed(lab, web.url("d.test"))
    assert "discards" in run(lab, *as_list, "--fresh").stderr
    assert "is a list" in seed(lab, web.url("d.test"), code=2)
    assert not web.pages("d.test")


def test_a_crawl_that_ends_before_it_takes_seeds_reports_them(lab):
    web, finish = held_web(lab, ["a.test"], flat(1))
    crawl = start(lab, web, "--cookie", "id=1")
    assert "--cookie" in seed(lab, web.url("a.test"))
    finish.set()
    assert "mocra crawl --resume state" in crawl.finish(code=4)
    web.resume()
    assert len(web.pages("a.test")) == 2


def test_metrics_are_served_read_only_on_loopback(lab):
    web, finish = held_web(lab, ["a.test"], flat(4))
    crawl = start(lab, web, web.url("a.test"), "--metrics", "0")
    url, port = re.search(r"are at (http://127\.0\.0\.1:(\d+)/metrics)", crawl.path.read_text()).groups()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def samples():
        lines = opener.open(url, timeout=60).read().decode().splitlines()
        pairs = [each.rsplit(" ", 1) for each in lines if each[0] != "#"]
        return {name: float(value) for name, value in pairs}

    wanted = {
        'mocra_fetch_requests_total{status_class="2xx",protocol="http/1.1",module="site"}': 5,
        'mocra_items_total{module="site",sink="output-1"}': 5,
        'mocra_frontier_urls{state="active"}': 1,
        'mocra_frontier_seen_total{result="new"}': 6,
    }
    with socket.create_connection(("127.0.0.1", int(port))) as stalled:
        stalled.sendall(b"GET /met")
        wait_until("the metrics", lambda: wanted.items() <= samples().items())
    for address, body, status in ((url, b"", 405), (url + "/more", None, 404)):
        with pytest.raises(urllib.error.HTTPError) as refusal:
            opener.open(address, body, timeout=60)
        assert refusal.value.code == status
    for value, text in ((port, "cannot listen"), ("70000", "accepted")):
        assert text in run(lab, "crawl", web.url("a.test"), *web.flags, "--metrics", value, code=2).stderr
    finish.set()
    crawl.finish()
    assert "metrics are" not in run(lab, "crawl", "--resume", "state").stderr


def test_items_carry_their_links_with_text_and_rel(lab):
    body = """<base href="/docs/"><a href="a#top"> The <b>first</b>
        page </a><a href="mailto:x@a.test">Mail</a><a name="none">None</a>
        <a href="//user:secret@other.test/" rel="NoFollow  ugc"><img alt="A logo"></a>
        <map><area href="a" alt="Area"></map>"""
    pages = {"/": Reply(body), "/docs/a": Reply("<p>No links")}
    web = Web(lab, ["a.test"], lambda _, path: pages.get(path))
    wanted = [
        {"url": web.url("a.test", "/docs/a#top"), "text": "The first page", "rel": []},
        {"url": "http://other.test/", "text": "A logo", "rel": ["nofollow", "ugc"]},
        {"url": web.url("a.test", "/docs/a"), "text": "Area", "rel": []},
    ]

    def outlinks():
        return [item.get("outlinks") for item in read_items(lab.directory / "items.jsonl")]

    web.crawl(web.url("a.test"), "--links", "-o", "items.csv", "--state", "state", "--max-pages", "1", code=4)
    run(lab, "crawl", "--resume", "state", "--max-pages", "9")
    assert outlinks() == [wanted, []]
    with (lab.directory / "items.csv").open() as table:
        assert [json.loads(row["outlinks"]) for row in csv.DictReader(table)] == [wanted, []]
    (lab.directory / "list.txt").write_text(web.url("a.test"))
    web.crawl("--from", "list.txt", "--list", "--links", "--no-state")
    assert outlinks() == [wanted]
    clash = run(lab, "crawl", web.url("a.test"), "--links", "--select", "outlinks=css:a", code=2)
    assert "--links writes outlinks" in clash.stderr


def test_exported_domains_seed_a_crawl_with_their_ranks(lab):
    names = [f"d{n}.test" for n in range(1_100)]
    web = Web(lab, names, flat(0))
    (lab.directory / "ranks.csv").write_text("".join(f"{n + 1},{web.url(names[n])}\n" for n in range(1_100)))
    (lab.directory / "blocked.txt").write_text("\n".join(names[1:]))
    flags = ("--allow-host", "*", "--block-list", "blocked.txt", "--state", "state", "--fresh")
    web.crawl("--from", "ranks.csv", *flags)
    text = domains(lab, "export").stdout
    rows = list(csv.DictReader(text.splitlines()))
    assert sorted(row["domain"] for row in rows) == sorted(names)
    weights = [float(row["weight"]) for row in rows]
    assert weights == sorted(weights, reverse=True)
    assert [int(row["rank"]) for row in rows] == [weights.index(each) + 1 for each in weights]

    # Its bare domains would lead to ports 443 and 80, so all are blocked.
    (lab.directory / "blocked.txt").write_text("\n".join(names))
    (lab.directory / "exported.csv").write_text(text)
    web.crawl("--from", "exported.csv", *flags, code=1)
    best = listing(lab, "--sort", "weight", "--limit", "3")
    assert list(best) == names[:3] and best["d0.test"]["weight"] > 100
