"""A declared module's seed lists, and the flags that apply to a module."""

import json

import pytest
from Commands.support import FAST, Reply, Site, lines, read_items, record_headers, run, sites, write
from Reachability.frontier import Web, flat, page, warning
from Reachability.steering import listing
from sharding import NATS, sharded, wait_balanced

STEP = 'nodes = [{ key = "list", follow = ["css:a"], fields = { title = "css:title::text" } }]\n'
# The seeds that a module holds in memory. Later ones are streamed.
HELD = 10_000


def module(lab, keys="", steps=STEP):
    return "--module", write(lab, "m.toml", f'[[modules]]\nname = "m"\n{keys}\n{steps}')


def titles(lab, *arguments, **options):
    done = run(lab, "crawl", *FAST, "--no-state", *arguments, **options)
    return sorted(item["title"] for item in lines(done.stdout))


def two_sites(lab):
    return [
        Site(lab, {"/": page(name, ["/next"]), "/next": page(name + " next")}, host)
        for name, host in (("one", "127.0.0.1"), ("two", "127.0.0.2"))
    ]


@pytest.mark.parametrize("row", ["{}", "7,{}"], ids=["plain", "ranked"])
def test_invalid_seeds_are_skipped_unless_there_is_no_other(lab, row):
    one, _ = two_sites(lab)
    flags = module(lab, 'start = [{ from = "seeds.txt" }]')
    write(lab, "seeds.txt", f"{row.format(one.url)}\n{row.format('n/a')}\n")
    done = run(lab, "crawl", *FAST, "--no-state", *flags)
    assert len(lines(done.stdout)) == 2 and "seeds.txt, line 2" in done.stderr and "skipped" in done.stderr
    write(lab, "seeds.txt", "n/a\n")
    assert "line 1" in run(lab, "crawl", *flags, code=2).stderr


def test_a_streamed_seed_has_scope_credentials_and_its_own_step(lab):
    one, two = two_sites(lab)
    third = Site(lab, {"/": page("three")}, "127.0.0.3")
    one.pages["/"] = page("one", [two.url, third.url])
    seen, elsewhere = record_headers(two), record_headers(third)
    write(lab, "seeds.txt", f"{one.url}\n" * HELD + f"{two.url}\n")
    steps = """nodes = [
        { key = "list", follow = [{ css = "a", to = "detail" }], fields = { title = "css:title::text" } },
        { key = "detail", fields = { title = { css = "title::text" }, detail = "css:title::text" } },
    ]"""
    keys = 'start = [{ from = "seeds.txt" }]\nheaders.Authorization = "mine"\noptions.hosts = ["127.0.0.3"]'
    found = lines(run(lab, "crawl", *FAST, "--robots=ignore", *module(lab, keys, steps)).stdout)
    expected = [("one", False), ("three", True), ("two", False), ("two", True), ("two next", True)]
    assert sorted((item["title"], "detail" in item) for item in found) == expected
    assert [headers["Authorization"] for _, headers in seen] == ["mine"] * 3
    assert [headers["Authorization"] for _, headers in elsewhere] == [None]


def test_ranks_weigh_the_domains_of_only_an_open_module(lab):
    web = Web(lab, ["a.test", "b.test"], flat(1))
    write(lab, "top.csv", f"rank,url\n1000,{web.url('b.test')}\n1,{web.url('a.test')}\n")

    def weights(keys):
        web.crawl(*module(lab, f'start = [{{ from = "top.csv" }}]\n{keys}'), "--state=state", "--fresh")
        return {name: each.get("weight") for name, each in listing(lab).items()}

    ranked = weights('options.hosts = ["*"]')
    assert ranked["a.test"] > 100 > 3 > ranked["b.test"], ranked
    assert len(set(weights("").values())) == 1


def test_the_ranks_of_every_module_count(lab):
    web = Web(lab, ["a.test", "b.test", "c.test"], flat(1))
    write(lab, "one.csv", f"rank,url\n1,{web.url('a.test')}\n")
    write(lab, "two.csv", f"rank,url\n1000,{web.url('c.test')}\n1,{web.url('b.test')}\n")
    text = "".join(
        f'[[modules]]\nname = "{name}"\nstart = [{{ from = "{name}.csv" }}]\noptions.hosts = ["*"]\n{STEP}'
        for name in ("one", "two")
    )
    web.crawl("--module", write(lab, "m.toml", text), "--state=state")
    weights = {name: each["weight"] for name, each in listing(lab).items()}
    assert weights["a.test"] == weights["b.test"] > 100 > weights["c.test"], weights


@pytest.mark.variants
def test_only_an_open_module_merges_mirrors(lab):
    def serve(host, path):
        number = int(path[1:] or 0)
        return page(path, [web.url(name, f"/{number + 1}") for name in names if number < 30])

    names = ["same.test", "www.same.test"]
    web = Web(lab, names, serve)
    flags = (*map(web.url, names), *module(lab), "--no-state", "--robots=ignore", "--delay=20")
    web.crawl(*flags)
    assert len(web.pages("same.test")) == 31
    web.requests.clear()
    assert warning(web.crawl(*flags, "--allow-host=*"), "mirror")["subject"] == "same.test"
    assert len(web.pages("same.test")) < len(web.pages("www.same.test")) == 31


@pytest.mark.cluster
def test_shards_stream_a_modules_list(lab):
    one, two = two_sites(lab)
    write(lab, "seeds.txt", f"{one.url}\n" * HELD + f"n/a\n{two.url}\n")
    step = {"key": "list", "follow": ["css:a"], "fields": {"title": "css:title::text"}}
    config = {"modules": [{"name": "m", "start": [{"from": lab.directory / "seeds.txt"}], "nodes": [step]}]}
    cluster = lab.cluster(1, sharded(NATS(lab), 4, config))
    wait_balanced(cluster)
    node = cluster.nodes[0]
    for seeds, pages in (({}, 4), ({"seeds": [two.url]}, 2)):
        ended = node.wait_for_run(node.dispatch("m", **seeds))
        assert ended["figures"]["pages"] == pages and "seeds_unread" not in json.dumps(ended), ended


def test_urls_and_lists_replace_a_modules_start(lab):
    one, two = two_sites(lab)
    two.pages["/next"] = page("two next", [one.url])
    own = module(lab, f'start = ["{one.url}"]')
    assert titles(lab, *own, two.url) == ["two", "two next"] and not one.requests
    assert len(titles(lab, *own, two.url, "--allow-host=127.0.0.1")) == 4
    long = write(lab, "long.txt", f"{one.url}/next\n" * (HELD + 1) + f"{two.url}\n")
    assert titles(lab, *module(lab), "--from", long) == ["one", "one next", "two", "two next"]
    assert "start" in run(lab, "crawl", *module(lab), code=2).stderr


def test_a_resume_keeps_a_modules_seeds(lab):
    one, two = two_sites(lab)
    flags = (*FAST, "--state=state", "-o", "a.jsonl", "--max-pages=1")
    run(lab, "crawl", *module(lab), one.url, *flags, code=4)
    run(lab, "crawl", "--resume=state", two.url, "--max-pages=-")
    assert len(read_items(lab.directory / "a.jsonl")) == 4
    run(lab, "crawl", *module(lab, f'start = ["{one.url}"]'), *flags, code=4)
    assert "module's start" in run(lab, "crawl", "--resume=state", two.url, code=2).stderr


def test_a_modules_credentials_reach_other_seeds_only_if_it_has_no_start(lab):
    one, two = two_sites(lab)
    seen, header = record_headers(two), 'headers.X-Client = "{{ env.CLIENT }}"'
    options = {"env": {"CLIENT": "mine"}}
    own = module(lab, f'start = ["{one.url}"]\n{header}')
    assert titles(lab, *own, one.url + "/next", **options) == ["one next"]
    long = write(lab, "long.txt", f"{one.url}\n" * (HELD + 1) + f"{two.url}\n")
    for seeds in (two.url, f"--from={long}"):
        assert two.url in run(lab, "crawl", *own, *FAST, "--no-state", seeds, code=2, **options).stderr
    assert not seen
    titles(lab, *module(lab, header), two.url, **options)
    assert seen[-1][1]["X-Client"] == "mine"


def test_headers_and_cookies_apply_to_a_module(lab):
    one, two = two_sites(lab)
    one.pages["/"] = Reply(sites.links("/next", two.url + "/next").body, headers={"Set-Cookie": "b=2"})
    seen, elsewhere = record_headers(one), record_headers(two)
    keys = f'start = ["{one.url}"]\noptions.hosts = ["127.0.0.2"]\nheaders = {{ X-A = "file", X-B = "file" }}'
    flags = ("-H", "x-a: flag", "-H", "Authorization: mine", "--cookie", "a=1")
    titles(lab, *module(lab, keys), *flags)
    names = ("X-A", "X-B", "Authorization", "Cookie")
    assert [seen[-1][1].get_all(name) for name in names] == [["flag"], ["file"], ["mine"], ["a=1; b=2"]]
    assert [elsewhere[-1][1][name] for name in names] == ["flag", "file", None, None]


def test_a_module_finds_sitemaps(lab):
    one, two = two_sites(lab)
    sitemap = Reply(f"<urlset><url><loc>{one.url}/hidden</loc></url></urlset>", "application/xml")
    robots = Reply(f"Sitemap: {one.url}/map.xml", "text/plain")
    one.pages |= {"/robots.txt": robots, "/map.xml": sitemap, "/hidden": page("hidden")}
    own = module(lab, f'start = ["{one.url}"]')
    assert titles(lab, *own, "--sitemap") == ["hidden", "one", "one next"]
    del one.pages["/robots.txt"]
    assert titles(lab, *own, "--sitemap", one.url + "/map.xml") == ["hidden"]
    done = run(lab, "crawl", *own, *FAST, "--no-state", "--sitemap", two.url)
    assert len(lines(done.stdout)) == 2 and "sitemap_missing" in done.stderr, done.stderr


def test_a_module_extracts_the_rows_of_a_list(lab):
    one, _ = two_sites(lab)
    steps = 'nodes = [{ key = "page", fields = { title = "css:title::text" } }]'
    name = write(lab, "list.txt", f"{one.url}\nn/a\n{one.url}\n")
    done = run(lab, "crawl", *module(lab, steps=steps), *FAST, "--list", "--from", name)
    found = sorted((row["input_line"], row.get("title") or row["error"]) for row in lines(done.stdout))
    assert found == [(1, "one"), (2, "invalid_url"), (3, "one")]
    assert "--list" in run(lab, "crawl", *module(lab, "list = true", steps), "--from", name, code=2).stderr
    assert "remove follow" in run(lab, "crawl", *module(lab), "--list", "--from", name, code=2).stderr


def test_the_later_entries_of_a_large_sitemap_get_their_own_requests(lab):
    one, two = two_sites(lab)
    seen, elsewhere = record_headers(one), record_headers(two)
    entries = [f"<url><loc>{url}</loc></url>" for url in ["/"] * 50_000 + [two.url, "/next"]]
    nested = "<sitemap><loc>/more.xml</loc></sitemap>"
    one.pages["/map.xml"] = Reply(f"<urlset>{''.join(entries)}{nested}</urlset>", "text/xml")
    one.pages |= {"/more.xml": Reply("<urlset><url><loc>/last</loc></url></urlset>"), "/last": page("last")}
    keys = f'start = [{{ sitemap = "{one.url}/map.xml" }}]\noptions.hosts = ["127.0.0.1", "127.0.0.2"]'
    request = 'request.headers = { Authorization = "mine" }'
    steps = f'nodes = [{{ key = "list", {request}, fields = {{ title = "css:title::text" }} }}]\n'
    assert titles(lab, *module(lab, keys, steps)) == ["last", "one", "one next", "two"]
    assert {headers["Authorization"] for path, headers in seen if path != "/robots.txt"} == {"mine"}
    assert {headers["Authorization"] for _, headers in elsewhere} == {None}
