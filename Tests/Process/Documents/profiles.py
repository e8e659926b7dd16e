"""Profiles tell an application's views and lists from its documents."""

from typing import Any

import pytest
from Content.sites import FAST, Lab, Reply, Site, crawl, redirect, run, warnings
from Documents.wikis import left_out, page
from harness import ROOT

TRAC = '<link rel=stylesheet href="/app/chrome/common/css/trac.css">'
MEDIAWIKI = '<link rel=EditURI href="/app/api.php?action=rsd">'
CGIT = '<div id=cgit><table class=tabs><tr><td><a href="/app/">summary</a></table></div>'
WORDPRESS = '<link rel="https://api.w.org/" href="/blog/wp-json/">'
POSTS = [f"/blog/post-{letter}/" for letter in "abcd"]
ARCHIVES = ["/blog/tag/old/", "/blog/2020/05/", "/blog/?author=1"]
OWN = """
[[profiles]]
name = "Handbook"
marks = [{ css = 'meta[name=generator][content^=Handbook]' }]
views = ['^/print/']
"""


@pytest.mark.parametrize(
    ("name", "mark", "documents", "views"),
    [
        (
            "Trac",
            TRAC,
            ["/app/ticket/1", "/app/wiki/log", "/timeline"],
            ["/app/timeline", "/app/query?order=id"],
        ),
        (
            "MediaWiki",
            MEDIAWIKI,
            ["/wiki/Help:Edit", "/wiki/Special:MyLanguage/A", "/forum/index.php?action=show"],
            ["/app/index.php?title=A&action=edit", "/app/index.php?oldid=3", "/wiki/Sp%C3%A9cial:Recherche"],
        ),
        ("cgit", CGIT, ["/app/tree/log/a.c", "/log/"], ["/app/log/a.c", "/app/tree/a.c?id=1f"]),
        ("directory listing", "", ["/a.txt", "/folder/"], ["/?C=N;O=D", "/?C=M&O=A"]),
    ],
)
def test_views_are_left_out(lab: Lab, name: str, mark: str, documents: list[str], views: list[str]) -> None:
    anchors = {url: f"Text of {url}" for url in documents + views}
    pages = {url: page(url) for url in [*anchors, "/app/"]}
    site = Site(lab, pages | {"/": page("Start" if mark else "Index of /", anchors, mark)})
    items, summary = crawl(lab, site, "--documents", "--no-state")
    assert set(items) - {"/app/"} == {"/", *documents} and left_out(summary) == {f"{name} views": len(views)}
    for flags in ["--documents", "--profile", "none"], []:
        assert set(crawl(lab, site, "--no-state", *flags)[0]) >= set(anchors)
    assert views[0] in crawl(lab, site, site.url + views[0], "--documents", "--no-state")[0]


@pytest.mark.parametrize("flag", ["--no-state", "--fresh"])
def test_a_view_that_every_page_links_to_counts_once(lab: Lab, flag: str) -> None:
    def wiki_page(number: int) -> Reply:
        later = {f"/app/wiki/{number + 1}": f"Part {number + 1}"} if number < 9 else {}
        return page(f"Part {number}", {"/app/about": "About"} | later, TRAC)

    site = Site(
        lab, {f"/app/wiki/{number}": wiki_page(number) for number in range(1, 10)} | {"/": wiki_page(0)}
    )
    items, summary = crawl(lab, site, "--documents", flag)
    assert len(items) == 10 and left_out(summary) == {"Trac views": 1}


@pytest.mark.parametrize("flag", ["--no-state", "--fresh"])
def test_a_view_stays_left_out_when_a_markdown_file_links_to_it(lab: Lab, flag: str) -> None:
    start = page("Start", {"/app/about": "About", "/app/wiki/a": "First"}, TRAC)
    pages = {"/": start, "/app/wiki/a": page("First", {"/app/notes.md": "Notes"}, TRAC)}
    site = Site(lab, pages | {"/app/notes.md": Reply("[About](/app/about)", "text/markdown")})
    _, summary = crawl(lab, site, "--documents", flag, "--concurrency", "1", "--delay", "50")
    assert "/app/notes.md" in site.paths and "/app/about" not in site.paths
    assert left_out(summary) == {"Trac views": 1}


def test_the_special_pages_of_mediawiki_are_known_in_any_language(lab: Lab) -> None:
    form = '<form id=searchform><input type=hidden name=title value="Toiminnot:Haku"></form>'
    translated, index = "/wiki/Toiminnot:Oma_kieli/Saha", "/wiki/Toiminnot:Toimintosivut"
    parts = f'<div class=mw-parser-output><a href="{translated}">Saha</a></div>'
    parts += f'<li id=t-specialpages><a href="{index}">Toimintosivut</a></li>'
    anchors = {"/wiki/Toiminnot:Tuoreet_muutokset": "Muutokset", "/wiki/Ohje:Saha": "Ohje"}
    site = Site(lab, {"/": page("Etusivu", anchors, MEDIAWIKI + form + parts)})
    _, summary = crawl(lab, site, "--documents", "--no-state")
    assert {path for path in site.paths if ":" in path} == {translated, index, "/wiki/Ohje:Saha"}
    assert left_out(summary) == {"MediaWiki views": 1}


def test_the_later_pages_of_a_trac_query_are_fetched(lab: Lab) -> None:
    paging = '<div class=paging><a href="/app/query?order=id&page=2">2</a></div>'
    site = Site(lab, {"/": page("Tickets", {"/app/query?order=owner&page=2": "Owner"}, TRAC + paging)})
    crawl(lab, site, "--documents", "--no-state", code=0)
    assert site.paths[2:] == ["/app/query?order=id&page=2"]


def test_a_cgit_repository_may_have_the_name_of_a_view(lab: Lab) -> None:
    index = (
        CGIT.replace("summary", "index")
        + '<table><td class=toplevel-repo><a href="/app/patch/">patch</a></table>'
    )
    site = Site(lab, {"/": page("Repositories", {"/app/?s=name": "Name"}, index)})
    crawl(lab, site, "--documents", "--no-state")
    assert set(site.paths[2:]) == {"/app/", "/app/patch/"}


def blog(lab: Lab) -> Site:
    """Only an archive and the sitemap lead to the last post."""

    def sitemap(kind: str, paths: list[str]) -> Reply:
        root = {"url": "urlset", "sitemap": "sitemapindex"}[kind]
        entries = "".join(f"<{kind}><loc>{site.url}{path}</loc></{kind}>" for path in paths)
        return Reply(f"<{root}>{entries}</{root}>", "application/xml")

    site = Site(lab, {"/": page("Home", {url: url[1:] for url in POSTS[:-1]}, WORDPRESS)})
    anchors = {url: url[1:] for url in [*ARCHIVES, "/blog/wp-content/uploads/a.png"]}
    site.pages |= {url: page(url, anchors, WORDPRESS) for url in POSTS}
    site.pages |= {url: page(url, {POSTS[-1]: "Old"}, WORDPRESS) for url in ARCHIVES}
    parts = {"posts-post-1": POSTS, "posts-page-1": ["/"], "taxonomies-post_tag-1": ARCHIVES[:1]}
    site.pages |= {f"/blog/wp-sitemap-{name}.xml": sitemap("url", paths) for name, paths in parts.items()}
    site.pages["/blog/wp-sitemap.xml"] = sitemap("sitemap", [f"/blog/wp-sitemap-{n}.xml" for n in parts])
    site.pages["/blog/?sitemap=index"] = redirect("/blog/wp-sitemap.xml")
    site.pages["/blog/wp-content/uploads/a.png"] = Reply(b"\x89PNG\r\n\x1a\n", "image/png")
    return site


@pytest.mark.parametrize("flag", ["--no-state", "--fresh"])
def test_archives_are_left_out_if_the_sitemap_has_the_posts(lab: Lab, flag: str) -> None:
    items, summary = crawl(lab, blog(lab), "--documents", flag)
    assert set(items) == {"/", *POSTS} and set(warnings(summary)) == {"left_out"}
    assert left_out(summary) == {"WordPress lists": 3, "WordPress views": 1}


@pytest.mark.parametrize(
    ("path", "reply"),
    [
        ("/blog/?sitemap=index", Reply(status=404)),
        ("/blog/?sitemap=index", page("Home")),
        ("/blog/wp-sitemap-posts-post-1.xml", Reply("<urlset></urlset>", "application/xml")),
        ("/blog/wp-sitemap-posts-post-1.xml", Reply(status=500)),
        ("/robots.txt", Reply("User-agent: *\nDisallow: /blog/wp-sitemap-posts-post", "text/plain")),
    ],
)
def test_archives_are_fetched_without_a_whole_sitemap(lab: Lab, path: str, reply: Reply) -> None:
    site = blog(lab)
    site.pages[path] = reply
    items, summary = crawl(lab, site, "--documents", "--strict", "--set=crawler.request_max_retries=0")
    assert set(items) == {"/", *POSTS, *ARCHIVES} and set(warnings(summary)) == {"left_out"}


def test_a_resume_fetches_the_sitemaps_entries_that_look_like_archives(lab: Lab) -> None:
    site = blog(lab)
    posts = [f"/blog/category/post-{number}/" for number in range(12)]
    entries = "".join(f"<url><loc>{site.url}{path}</loc></url>" for path in posts)
    site.pages |= {path: page(path) for path in posts}
    site.pages["/blog/wp-sitemap-posts-post-1.xml"] = Reply(f"<urlset>{entries}</urlset>", "application/xml")
    site.pages["/"] = page("Home", {url: url[1:] for url in posts + ARCHIVES}, WORDPRESS)
    crawl(lab, site, "--documents", "--state", "state", "--concurrency=1", "--max-pages=9", code=4)
    assert 0 < len(set(posts) & set(site.paths)) < len(posts)
    run(lab, "crawl", "--resume", "state", "--max-pages=100")
    assert set(posts) <= set(site.paths) and not set(ARCHIVES) & set(site.paths)


def test_a_later_pass_leaves_the_archives_out_too(lab: Lab) -> None:
    site = blog(lab)
    crawl(lab, site, "--documents", "--changes")
    assert crawl(lab, site, "--documents", "--changes")[0] == {} and set(site.paths).isdisjoint(ARCHIVES)


def test_a_later_pass_fetches_the_archives_once_the_sitemap_is_off(lab: Lab) -> None:
    site = blog(lab)
    crawl(lab, site, "--documents", "--changes")
    del site.pages["/blog/?sitemap=index"]
    items, _ = crawl(lab, site, "--documents", "--changes")
    assert {path: item["change"] for path, item in items.items()} == dict.fromkeys(ARCHIVES, "new")


def test_a_depth_limit_reads_no_sitemap_and_saved_files_are_no_views(lab: Lab) -> None:
    site = blog(lab)
    items, summary = crawl(lab, site, "--documents", "--depth=2", "--save=files", "--save-type=image")
    assert set(items) == {"/", *POSTS[:-1], *ARCHIVES, "/blog/wp-content/uploads/a.png"}
    assert not left_out(summary)


def test_a_file_adds_a_profile_and_a_resume_without_it_fetches_its_views(lab: Lab) -> None:
    (lab.directory / "own.toml").write_text(OWN)
    home = page("Start", {"/a": "A", "/print/a": "Print"}, '<meta name=generator content="Handbook 2">')
    site = Site(lab, {"/": home, "/a": page("A"), "/print/a": page("A in print")})
    items, summary = crawl(lab, site, "--documents", "--profile", "own.toml", "--state", "state")
    assert set(items) == {"/", "/a"} and left_out(summary) == {"Handbook views": 1}
    assert "the profile Handbook" in run(lab, "why", site.url + "/print/a", "--state", "state").stdout
    run(lab, "crawl", "--resume", "state", "--profile", "none")
    assert site.paths[-1] == "/print/a"


def test_the_guides_profile_works(lab: Lab) -> None:
    example = (ROOT / "docs/guides/documents.md").read_text().split("```toml")[1].split("```")[0]
    (lab.directory / "own.toml").write_text(example)
    head = '<link href="/book/static/handbook.css"><p class=pager><a href="/book/?sort=1">Next</a></p>'
    site = Site(lab, {"/": page("Start", {"/book/print/a": "Print", "/print/a": "Another page"}, head)})
    crawl(lab, site, "--documents", "--profile", "own.toml", "--no-state")
    assert set(site.paths[2:]) == {"/book/?sort=1", "/print/a"}


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ((OWN, ""), "profiles: found 0"),
        (("views", "vews"), "own.toml:5: profiles[0].vews: no such key; did you mean views?"),
        (("^/print/", "(print"), "own.toml:5: profiles[0].views: the regular expression"),
        (("css =", "text ="), "marks[0].css: missing"),
        (("views", "lists"), "add sitemap"),
        (("views", 'sitemap = { url = "//other.test/" }\nviews'), "relative to the application's base"),
    ],
)
def test_a_faulty_file_is_refused_before_any_request(lab: Lab, change: Any, message: str) -> None:
    (lab.directory / "own.toml").write_text(OWN.replace(*change))
    site = Site(lab, {})
    assert message in run(lab, "crawl", site.url, *FAST, "--documents", "--profile=own.toml", code=2).stderr
    assert not site.paths
