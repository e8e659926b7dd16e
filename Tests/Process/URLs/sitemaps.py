"""The order of sitemaps, and seeds that are sitemaps, feeds or OPML."""

import gzip
import json
import random

import pytest
from Content.sites import FAST, Lab, Reply, Site, crawl, files_in, links, run, warnings

XML = "application/xml"


def listing(root: str, entry: str, urls: list[str]) -> str:
    entries = "".join(f"<{entry}><loc>{url}</loc></{entry}>" for url in urls)
    return (
        f'<?xml version="1.0"?><{root} xmlns="http://www.sitemaps.org/schemas/sitemap/0.9">{entries}</{root}>'
    )


def indexed_site(lab: Lab, sitemaps: int, pages: int) -> Site:
    site = Site(lab, {"/": links(), "/robots.txt": Reply("Sitemap: /index.xml", "text/plain")})
    names = [f"/map{number}" for number in range(sitemaps)]
    site.pages["/index.xml"] = Reply(listing("sitemapindex", "sitemap", names), XML)
    for number, name in enumerate(names):
        paths = [f"/page/{number}-{page}" for page in range(pages)]
        site.pages |= {name: Reply(listing("urlset", "url", paths), XML), **dict.fromkeys(paths, links())}
    return site


def order(site: Site) -> str:
    """A letter for each request: robots.txt, index, sitemap or page, and `/` for the seed."""
    return "".join(path[1:2] or "/" for path in site.paths)


def seeds(lab: Lab, text: str | bytes, *flags: str, code: int = 0) -> tuple[list[str], str]:
    """The URLs of the rows from a list, and the messages."""
    (lab.directory / "list").write_bytes(text.encode() if isinstance(text, str) else text)
    done = run(lab, "crawl", "--from", "list", "--no-state", "--delay", "0", *flags, code=code)
    return sorted(json.loads(line)["url"] for line in done.stdout.splitlines()), done.stderr


@pytest.mark.parametrize("storage", ["--fresh", "--no-state"])
def test_sitemaps_take_turns_with_pages_within_a_quarter_of_the_budget(lab: Lab, storage: str) -> None:
    site = indexed_site(lab, 40, 20)
    crawl(lab, site, "--sitemap", "--max-pages", "24", storage, code=4)
    assert order(site) == "r/i" + "mppp" * 4 + "p" * 6


def test_without_a_page_budget_the_next_sitemap_waits_for_the_pages_and_all_are_read(lab: Lab) -> None:
    site = indexed_site(lab, 5, 4)
    crawl(lab, site, "--sitemap")
    assert order(site) == "r/i" + "mpppp" * 5


def test_a_recrawl_reads_the_sitemaps_first_and_reports_no_change(lab: Lab) -> None:
    site = indexed_site(lab, 5, 2)
    site.pages["/map0"].body = site.pages["/map0"].body.replace("</loc>", "</loc><priority>1</priority>")
    crawl(lab, site, "--sitemap", "--changes")
    site.requests.clear()
    items, summary = crawl(lab, site, "--sitemap", "--changes")
    assert order(site) == "r/i" + "m" * 5 + "p" * 10
    assert (items, warnings(summary)) == ({}, {})


def test_sitemaps_are_found_when_robots_txt_is_ignored_or_needs_the_credentials(lab: Lab) -> None:
    site = indexed_site(lab, 1, 1)
    assert "/page/0-0" in crawl(lab, site, "--sitemap", "--robots", "ignore")[0]
    assert site.paths.count("/robots.txt") == 1
    robots = site.pages["/robots.txt"]
    site.observers.append(
        lambda request: site.pages.update(
            {"/robots.txt": robots if request.headers["Authorization"] else Reply(status=401)}
        )
    )
    assert "/page/0-0" in crawl(lab, site, "--sitemap", "--header", "Authorization: Basic eDp5")[0]


def test_the_entries_of_a_seed_are_its_links(lab: Lab) -> None:
    other = Site(lab, {"/": links()}, "127.0.0.2")
    site = indexed_site(lab, 2, 1)
    feed = f"<rss><channel><item><link>/page/0-0</link></item><item><link>{other.url}/</link></item>"
    site.pages["/"] = Reply(feed, "text/html")
    items, _ = crawl(lab, site)
    assert {path: item["depth"] for path, item in items.items()} == {"/": 0, "/page/0-0": 1}
    assert other.paths == []
    assert set(crawl(lab, site, "--depth", "0")[0]) == {"/"}

    site.pages["/"] = Reply(gzip.compress(site.pages["/index.xml"].body.encode()), "application/gzip")
    assert set(crawl(lab, site, "--depth", "1")[0]) == {"/", "/map0", "/map1", "/page/0-0", "/page/1-0"}
    assert set(crawl(lab, site, "--depth", "0")[0]) == {"/"}


def test_only_a_seed_is_expanded_and_only_if_it_lists_urls(lab: Lab) -> None:
    site = indexed_site(lab, 1, 1)
    site.pages["/"] = links("/map0")
    assert set(crawl(lab, site)[0]) == {"/", "/map0"}
    for other in (
        Reply(f"See:\n{site.url}/map0\n", "text/plain"),
        Reply("<svg><url><loc>/map0</loc></url>", XML),
    ):
        site.pages["/"] = other
        items, summary = crawl(lab, site)
        assert (set(items), warnings(summary)) == ({"/"}, {"seeds_without_links": 1})


def test_a_crawl_that_reads_the_seed_itself_gets_a_hint(lab: Lab) -> None:
    site = indexed_site(lab, 1, 1)
    site.pages["/"] = site.pages["/map0"]
    (lab.directory / "module.toml").write_text(
        '[[modules]]\nname = "m"\n[[modules.nodes]]\nkey = "first"\nfields = { title = "css:title" }\n'
    )
    for flags in (["--select", "first=xpath://loc"], ["--module", "module.toml", "--allow-empty"]):
        site.requests.clear()
        done = run(lab, "crawl", site.url, *FAST, *flags, "--fresh", "-o", "items.jsonl", "--json")
        assert "sitemap_seed" in warnings(json.loads(done.stdout)), flags
        assert site.paths == ["/robots.txt", "/"]


def test_a_sitemap_seed_that_is_saved_or_nofollow_gets_a_warning(lab: Lab) -> None:
    text = listing("urlset", "url", ["/page"])
    site = Site(lab, {"/": Reply(text, XML, headers={"X-Robots-Tag": "nofollow"})})
    assert "sitemap_seed" in warnings(crawl(lab, site)[1])
    site.pages["/all.gz"] = Reply(gzip.compress(text.encode()), "application/gzip")
    done = run(lab, "crawl", site.url + "/all.gz", *FAST, "--save", "files", "-o", "items.jsonl", "--json")
    assert "sitemap_seed" in warnings(json.loads(done.stdout))


def test_save_takes_enclosures_and_images_of_the_chosen_types_from_any_host(lab: Lab) -> None:
    kinds = {"/1.mp3": "audio/mpeg", "/2.mp4": "video/mp4", "/3.png": "image/png"}
    store = Site(lab, {path: Reply(path, kind) for path, kind in kinds.items()}, "127.0.0.2")
    image = f"<image:image><image:loc>{store.url}/3.png</image:loc></image:image>"
    documents = {
        "1.mp3": f'<rss><channel><item><enclosure url="{store.url}/1.mp3" type="audio/mpeg"/></item>',
        "2.mp4": f'<feed><entry><link rel="enclosure" href="{store.url}/2.mp4" type="video/mp4"/></entry>',
        "3.png": f"<urlset><url><loc>/page</loc>{image}</url></urlset>",
    }
    site = Site(lab, {})
    for name, text in documents.items():
        site.pages["/"] = Reply(text, XML)
        crawl(lab, site, "--save", name, *["--sitemap"] * (name == "3.png"))
        assert f"{store.folder}/{name}" in files_in(lab.directory / name)
        store.requests.clear()
        crawl(lab, site, "--save", "audio", "--save-type", "audio", "--allow-empty")
        assert [path for path in store.paths if path != "/robots.txt"] == ["/1.mp3"] * (name == "1.mp3")


def test_from_reads_sitemaps_feeds_and_opml(lab: Lab) -> None:
    site = Site(lab, {"/b": links()})
    first, second = urls = [f"{site.url}/a?x=1&y=2", f"{site.url}/b"]
    first = first.replace("&", "&amp;")
    padding = "<description>" + "long text " * 700_000 + "</description>"
    texts = [
        listing("urlset", "url", [first, second]).encode("utf-16"),
        gzip.compress(listing("urlset", "url", [first, second]).encode()),
        f"<rss><channel><item><link>{first}</link></item>{padding}<item><enclosure url='{second}'/></item>",
        f'<feed><entry><link href="{first}"/></entry><entry><link href="{second}"/></entry></feed>',
        f'<opml><body><outline text="Folder"><outline xmlUrl="{first}" htmlUrl="{site.url}/no"/></outline>'
        f'<outline type="link" url="{second}"/></body></opml>',
    ]
    for text in texts:
        assert seeds(lab, text, "--allow-private")[0] == urls
    site.pages["/b"] = Reply(listing("urlset", "url", ["/never"]), XML)
    assert seeds(lab, texts[-1], "--allow-private", "--list")[0] == urls
    assert "/never" not in site.paths


def test_from_names_what_it_cannot_read(lab: Lab) -> None:
    text = '<?xml version="1.0"?>\n<project xmlns="http://127.0.0.1:9/">\nhttp://127.0.0.1:9/\n</project>'
    for flags in ([], ["--list"]):
        assert "<project>" in seeds(lab, text, *flags, code=2)[1]
    assert "first 10,000 rows" in seeds(lab, json.dumps(["-"] * 20_000), code=2)[1]
    assert "download the list" in run(lab, "crawl", "--from", "http://127.0.0.1:9/list", code=2).stderr
    site = Site(lab, {"/": links()})
    cut = f"<rss><channel><item><link>{site.url}</link><enclosure url='{site.url}/1.mp3'/></item>"
    said = seeds(lab, cut, "--allow-private")[1]
    assert "ends too early" in said and "enclosures" in said
    assert "contains no URLs" in seeds(lab, "url,name\n", site.url, "--allow-private")[1]


def test_damaged_xml_is_read_or_refused(lab: Lab) -> None:
    dice = random.Random(1)
    whole = '<rss><item><enclosure url="a"/><link>b</link></item><url><image:loc>c</image:loc></url></rss>'
    pieces = [*whole.replace("<", "\0<").split("\0"), "<urlset>", "<opml>", "<outline xmlUrl=", "<![CDATA["]
    for root in ("<rss>", "<urlset>", "<opml>", "<feed>"):
        # No entry is an absolute URL, so nothing is fetched.
        seeds(lab, root + "".join(dice.choices(pieces, k=5_000)), code=2)


def test_host_names_are_reversed_if_the_header_says_so(lab: Lab) -> None:
    site = Site(lab, {"/": links()})
    reversed_host = f"1:{site.port}.0.0.127"
    table = f"#harmonicc_pos\t#host_rev\t#n_hosts\n1\t{reversed_host}\t3\n"
    for flags in ([], ["--list"]):
        assert seeds(lab, table, "--allow-private", *flags)[0] == [site.url + "/"]


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        (["--sitemap"], "/en"),
        (["--sitemap", "--follow-rel=hreflang"], "/de-CH /en /fr"),
        (["--follow-rel=hreflang=de"], "/de-CH /en"),
    ],
)
def test_follow_rel_takes_a_sitemaps_translations(lab, flags, expected):
    versions = "".join(
        f'<xhtml:link rel="alternate" hreflang="{name}" href="/{name}"/>' for name in ("en", "de-CH", "fr")
    )
    entry = f'<url>{versions}<xhtml:link rel="alternate" media="handheld" href="/m"/><loc>/en</loc></url>'
    pages = {path: links() for path in ("/", "/en", "/de-CH", "/fr", "/m")}
    site = Site(lab, {**pages, "/sitemap.xml": Reply(f"<urlset>{entry}</urlset>", XML)})
    seed = "/" if "--sitemap" in flags else "/sitemap.xml"
    run(lab, "crawl", site.url + seed, *flags, *FAST, "--no-state")
    assert sorted(path for path in site.paths if path in pages and path != "/") == expected.split()
