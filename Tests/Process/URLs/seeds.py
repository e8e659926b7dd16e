"""A seed leads to its site, what the user names gets its item, and limits protect only resources."""

import gzip
import json
import random

import pytest
from Content.sites import FAST, Reply, Site, article, crawl, links, read_items, run, warnings
from Jobs.support import Fleet
from Reachability.frontier import Web, page
from Reachability.network import Resolver, isolated, site_on_port

NOINDEX = "<meta name=robots content=noindex>"
FORWARDS = [
    '<meta http-equiv="refresh" content="0; url=/en/"><a href="/en/">Go on</a>',
    "<script><!--\nwindow.location.href = '/en/';\n//--></script>",
    '<script>setTimeout(function () { location.replace("\\/en\\/") }, 500)</script>',
    "<body onload=\"top.location='/en/'\">",
]
OTHER_SCRIPTS = [
    "<script>if (isPhone) location = '/en/'</script>",
    "<script>function leave() { location = '/en/' }</script>",
    "<script>location = '/en/' + language</script>",
    "<script>setTimeout(function () { location = '/en/' }, 900000)</script>",
    "<script>location = '/en/'</script>" + "Some text that a reader has come for. " * 20,
]


@pytest.mark.parametrize("html", FORWARDS)
def test_a_page_that_only_forwards_is_a_redirect(lab, html):
    site = Site(lab, {"/": Reply(html), "/en/": links("/a"), "/a": links("/b")})
    items, summary = crawl(lab, site, "--depth", "1")
    assert {path: item["depth"] for path, item in items.items()} == {"/": 0, "/en/": 0, "/a": 1}
    assert items["/"]["location"] == site.url + "/en/" and warnings(summary) == {}
    row = json.loads(run(lab, "crawl", "--from=-", "--list", "--no-state", *FAST, input=site.url).stdout)
    assert (row["url"], row["redirect_chain"]) == (site.url + "/en/", [site.url + "/"])


def test_other_scripts_are_no_redirects_and_a_forward_keeps_its_other_links(lab):
    dice = random.Random(1)
    pieces = ["location", "=", "'", '"', "\\", "(", ")", "{", "//", "\n", "window.", "é", "<!--", "9" * 30]
    damaged = [f"<script>{''.join(dice.choices(pieces, k=8))};location</script>" for _ in range(100)]
    pages = {f"/{number}": Reply(html) for number, html in enumerate(OTHER_SCRIPTS + damaged)}
    pages["/choice"] = Reply('<meta http-equiv=refresh content="0;/de/"><a href=/fr/>fr</a>')
    pages["/loop"] = Reply("<script>location = '/loop'</script>")
    site = Site(lab, pages | {"/": links(*pages)})
    assert crawl(lab, site)[0].keys() == {"/", "/de/", "/fr/", *pages}


@pytest.mark.parametrize(
    "delay",
    [
        '<meta http-equiv=refresh content="5; url=/next">',
        "<script>setTimeout(function () { location = '/next' }, 5000)</script>",
    ],
)
def test_a_page_that_waits_for_its_reader_keeps_its_fields(lab, delay):
    site = Site(lab, {"/": Reply(f"{delay}<h1>Slide</h1><img src=/1.jpg>"), "/next": article("bees")})
    select = ("--select", "h=css:h1")
    items = crawl(lab, site, *select)[0]
    assert {path: item.get("h") for path, item in items.items()} == {"/": "Slide", "/next": "About bees"}
    done = run(lab, "crawl", "--from=-", "--list", "--no-state", *select, *FAST, input=site.url)
    assert json.loads(done.stdout)["h"] == "Slide"


def moved_web(lab, status=301, target="/"):
    def serve(host, path):
        if path == "/robots.txt":
            return None
        if host == "old.test":
            return Reply(status=status, headers={"Location": web.url("new.test", target)})
        return page(host + path, ["/a"])

    web = Web(lab, ["old.test", "new.test", "other.test"], serve)
    return web


def test_a_typed_seed_is_followed_to_its_new_domain_across_a_resume(lab):
    web = moved_web(lab)
    web.crawl(web.url("old.test"), "--state", "state", "--max-pages", "1", code=4)
    web.resume("--max-pages", "-")
    web.crawl(web.url("other.test"), web.url("old.test", "/about"), "--no-state")
    assert web.pages("new.test") == ["/", "/a"] * 2


@pytest.mark.variants
def test_a_seed_may_move_to_another_shard(lab):
    new = [Site(lab, {"/": links("/a"), "/a": links()}, f"127.0.1.{number}") for number in range(1, 5)]
    old = [
        Site(lab, {"/": Reply(status=301, headers={"Location": site.url})}, f"127.0.2.{number}")
        for number, site in enumerate(new, 1)
    ]
    done = Fleet(lab, size=2, shards=4).submit(*(site.url for site in old))
    assert all("/a" in site.paths for site in new), done.stderr


def test_the_new_domain_gets_no_credentials(lab):
    new, seen = Site(lab, {"/": links("/a")}, "127.0.0.2"), []
    new.observers.append(lambda request: seen.append(str(request.headers)))
    old = Site(lab, {"/": Reply(status=308, headers={"Location": new.url + "/"})})
    crawl(lab, old, "--header", "Authorization: hush", "--header", "X-Bypass: hush", "--cookie", "id=hush")
    assert "/a" in new.paths and "hush" not in "".join(seen)


@pytest.mark.parametrize(
    ("status", "target", "listed"), [(301, "/", True), (302, "/", False), (301, "/sale", False)]
)
def test_parked_domains_lead_nowhere(lab, status, target, listed):
    web = moved_web(lab, status, target)
    seeds = [web.url("old.test"), web.url("other.test")]
    (lab.directory / "list").write_text("\n".join(seeds))
    web.crawl(*["--from", "list"] if listed else seeds)
    assert web.pages("new.test") == []


@isolated
def test_a_bare_domain_without_an_address_is_tried_with_www(lab):
    site_on_port(lab, {"/": article("bees")}, "127.0.0.1", 80)
    flags = (*FAST, *Resolver(lab, {"www.shop.test": "127.0.0.1"}).flags, "--no-state", "--from=-")
    for more in [], ["--list"]:
        done = run(lab, "crawl", *flags, *more, input="shop.test\ngone.test\n")
        rows = {
            row["url"]: row.get("title") or row["error"] for row in map(json.loads, done.stdout.splitlines())
        }
        assert rows == {"http://www.shop.test/": "bees", "https://gone.test/": "dns"}


@isolated
@pytest.mark.parametrize("more", [[], ["--list"]])
def test_a_bare_domain_that_refuses_is_tried_with_www_and_else_keeps_its_failure(lab, more):
    site_on_port(lab, {"/": article("bees")}, "127.0.0.1", 80)
    addresses = {"shop.test": "127.0.0.8", "www.shop.test": "127.0.0.1", "down.test": "127.0.0.9"}
    flags = (*FAST, *Resolver(lab, addresses).flags, "--set=crawler.request_max_retries=0")

    def rows(*arguments, **options):
        found = map(json.loads, run(lab, "crawl", *arguments, **options).stdout.splitlines())
        return {row["url"]: row.get("title") or row["error"] for row in found}

    first = rows(*flags, *more, "--state=state", "--from=-", input="shop.test\ndown.test\n")
    assert first == {"http://www.shop.test/": "bees", "http://down.test/": "connect"}
    site_on_port(lab, {"/": article("wasps")}, "127.0.0.9", 80)
    assert rows("--resume=state", "--retry-failed") == {"http://down.test/": "wasps"}


@pytest.mark.parametrize(
    ("target", "expected"),
    [
        ("/@rose", {"/@rose", "/@rose/post"}),
        ("/@gone", {"/@gone", "/login"}),
        ("/gardens/", {"/gardens/", "/@rose/post", "/@rosemary", "/u/gardens/post", "/u/other"}),
    ],
)
def test_a_subdomain_that_redirects_to_its_section_of_the_parent_host_stays_there(lab, target, expected):
    def serve(host, path):
        if path == "/robots.txt":
            return None
        if host == "gardens.letters.test" or path == "/@gone":
            location = web.url("letters.test", "/login" if path == "/@gone" else target)
            return Reply(status=302, headers={"Location": location})
        return page(path, ["/@rose/post", "/@rosemary", "/u/gardens/post", "/u/other"])

    web = Web(lab, ["gardens.letters.test", "letters.test"], serve)
    web.crawl(web.url("gardens.letters.test"), "--state=state", "--max-pages=1", code=4)
    web.resume("--max-pages=-")
    assert set(web.pages("letters.test")) == expected


def test_a_section_of_the_parent_host_gets_its_pages_from_that_hosts_sitemap(lab):
    def serve(host, path):
        if host == "docs.tools.test":
            moved = Reply(status=301, headers={"Location": web.url("tools.test", "/~docs/")})
            return moved if path == "/" else None
        if path == "/sitemap.xml":
            return Reply("{0}~docs/a\n{0}jobs\n".format(web.url("tools.test")), "text/plain")
        return None if path == "/robots.txt" else page(path)

    web = Web(lab, ["docs.tools.test", "tools.test"], serve)
    web.crawl(web.url("docs.tools.test"), "--sitemap", "--no-state")
    assert set(web.pages("tools.test")) == {"/~docs/", "/sitemap.xml", "/~docs/a"}


@pytest.mark.parametrize("count", [3_000, 12_000])
def test_the_best_ranked_sites_come_first(lab, count):
    names = {rank: f"site{rank}.test" for rank in range(1, count)}
    web = Web(lab, names.values(), lambda host, path: page(host))
    rows = [f"{web.url(name)},{rank}\n" for rank, name in reversed(names.items())]
    (lab.directory / "list.csv").write_text("url,rank\n" + "".join(rows) + web.url("unranked.test") + ",\n")
    web.crawl(
        "--from", "list.csv", "--robots=ignore", "--loops=1", "--max-pages=100", "--state=state", code=4
    )
    assert {names[rank] for rank in range(1, 21)} <= {host for host, _ in web.requests}
    assert not list(lab.directory.glob("state/rest*"))


def test_a_seed_that_lists_pages_is_followed_in_every_format_and_with_selectors(lab):
    site = Site(lab, {"/a": article("bees")})
    text = f"{site.url}/a\n"
    xml = Reply("<urlset><url><loc>/a</loc></url></urlset>", "application/xml")
    for seed in xml, Reply(text, "text/plain"), Reply(gzip.compress(text.encode()), "application/gzip"):
        site.pages["/"] = seed
        items, summary = crawl(lab, site, "--select", "h=css:h1", "--select", "type=header:content-type")
        assert items["/a"]["h"] == "About bees" and warnings(summary) == {}


def test_a_tracked_feed_leads_only_to_its_entries(lab):
    def feed(*paths):
        return Reply("<rss>" + "".join(f"<item><link>{path}</link></item>" for path in paths), "text/xml")

    site = Site(lab, {"/": feed("/a"), "/a": links("/more"), "/b": links("/more"), "/more": links()})
    assert crawl(lab, site, "--changes")[0].keys() == {"/", "/a"}
    site.pages["/"] = feed("/b")
    assert crawl(lab, site, "--changes")[0]["/b"]["change"] == "new" and "/more" not in site.paths
    assert "/more" in crawl(lab, site, "--changes", "--depth", "2", "--fresh")[0]


@pytest.mark.parametrize("seed", ["/", "/docs"])
def test_a_preview_gives_its_pages_across_a_resume_but_not_for_a_purpose(lab, seed):
    site = Site(lab, {path: article(path, NOINDEX, "<a href=/a>a</a>") for path in ("/", "/docs", "/a")})

    def paths(*flags, code=0):
        run(lab, "crawl", site.url + seed, *FAST, "-o", "items.jsonl", *flags, code=code)
        return {item["url"].removeprefix(site.url) for item in read_items(lab.directory / "items.jsonl")}

    assert paths("--state", "state", "--max-pages", "1", code=4) == {seed}
    assert paths("--resume", "state", "--max-pages", "-") == {seed, "/", "/a"}
    assert paths("--no-state", "--allow-host", "*") == {seed}
    (lab.directory / "items.jsonl").write_text("")
    assert paths("--no-state", "--purpose", "search", code=3) == set()


def test_a_public_wiki_keeps_its_noindex_pages_out(lab):
    pages = {path: article(path, NOINDEX, "<a href=/edit>edit</a>") for path in ("/changes", "/edit")}
    site = Site(lab, pages | {"/": links("/changes")})
    assert crawl(lab, site)[0].keys() == {"/"} and site.paths.count("/") == 1
    done = run(lab, "crawl", site.url + "/changes", *FAST, "--no-state")
    assert {json.loads(line)["url"] for line in done.stdout.splitlines()} == {
        site.url + "/changes",
        site.url + "/",
    }


@pytest.mark.parametrize("storage", ["--fresh", "--no-state"])
def test_a_sitemap_may_have_any_number_of_entries(lab, storage):
    entries = "".join(f"<url><loc>/{number}</loc></url>" for number in range(50_002))
    site = Site(lab, {"/": Reply(f"<urlset>{entries}</urlset>", "text/xml")})
    items, summary = crawl(lab, site, "--include", r"\d/(0|5000\d)$", storage)
    assert items.keys() == {"/", "/0", "/50000", "/50001"} and items["/50001"]["depth"] == 1
    assert warnings(summary) == {}


def test_a_long_url_is_fetched_unless_it_has_grown(lab):
    signed = "/list?token=" + "A" * 7_000
    wanted = [signed + "&page=2", "/file?token=" + "B" * 7_100]
    grown = "/login?next=" + signed.replace("/", "%252F")
    site = Site(lab, {"/": links(signed), signed: links(*wanted, grown)})
    items, summary = crawl(lab, site)
    assert items.keys() == {"/", signed, *wanted} and warnings(summary) == {"growing_url": 1}


@pytest.mark.parametrize(
    ("picture", "is_gallery"),
    [
        ('<img src="/iiif/scan{0}/full/default.jpg">', True),
        ('<img src="/blank.gif" data-src="/scans/{0}.jpg">', True),
        ('<img width=0 height=0 sizes=100vw srcset="/scans/{0}.jpg 640w">', True),
        ('<img src="/pixel.gif?r={0}7731">', False),
        ('<img src="/count/{0}7731/{0}.gif?id={0}" width=1 height=1>', False),
    ],
)
def test_pictures_keep_a_gallery_open_but_no_calendar(lab, picture, is_gallery):
    def numbered(number):
        return article("it", more=picture.format(number) + f"<a href=/page/{min(number + 1, 199)}>next</a>")

    site = Site(lab, {f"/page/{number}": numbered(number) for number in range(200)} | {"/": links("/page/0")})
    items, summary = crawl(lab, site, "--no-state")
    assert (len(items) == 201, "trap" in warnings(summary)) == (is_gallery, not is_gallery)


def test_an_earlier_history_stays_about_its_feed(lab):
    site = Site(lab, {"/": Reply("<rss><item><link>/a</link></item>", "text/xml"), "/a": links()})
    crawl(lab, site, "--changes", "--state", "state", "--depth", "0")
    path = lab.directory / "state/crawl.json"
    plan = json.loads(path.read_text())
    del plan["tracksSeedEntries"], plan["checksum"]
    path.write_text(json.dumps(plan))
    for _ in range(2):
        assert "sitemap_seed" in warnings(crawl(lab, site, "--changes", "--state", "state")[1])
    assert "/a" not in site.paths
