"""What the scrape API says about a request, and what n8n and Dify send."""

import subprocess
from typing import Any
from urllib.parse import quote

from ScrapeAPI.support import (
    Lab,
    Node,
    Reply,
    Site,
    article,
    finished,
    links,
    paths,
    record_headers,
    redirect,
    refusal,
    scrape,
    start_node,
)


def crawl(node: Node, url: str, **options: Any) -> dict[str, Any]:
    return finished(node, "/v2/crawl/" + node.post("/v2/crawl", {"url": url, **options})["id"])


def refresh(content: str, body: str = "") -> Reply:
    return Reply(f'<meta http-equiv="Refresh" content="{content}">{body}')


def test_documents(lab: Lab) -> None:
    head = (
        '<meta property="og:title" content="Otters"><meta name=keywords content="a, b">'
        '<meta name=error content=planted><link rel="shortcut icon" href="/i.png">'
    )
    more = '<p id=x class="a b" data-n=1 onclick="f()">Buy <a href=x>it</a> <a href="javascript:f()">now</a>'
    site = Site(lab, {"/": article("otters", head, more + "<script>f()</script>"), "/empty": Reply("")})
    node = start_node(lab)
    document = scrape(node, site.url, formats=["html", "links"], excludeTags=["nav"], onlyMainContent=False)
    assert (
        f'<p id="x" class="a b" data-n="1">Buy <a href="{site.url}/x">it</a> <a>now</a>' in document["html"]
    )
    assert "f()" not in document["html"] and "Navigation" not in document["html"]
    assert document["links"] == [site.url + "/x"]
    assert scrape(node, site.url, formats=["links"], includeTags=["nav"])["links"] == [site.url + "/"]
    expected = {"ogTitle": "Otters", "og:title": "Otters", "keywords": "a, b", "favicon": site.url + "/i.png"}
    assert document["metadata"].items() >= (expected | {"sourceURL": site.url, "language": "en"}).items()
    assert "error" not in document["metadata"] and "warning" not in document
    assert "empty" in scrape(node, site.url + "/empty")["warning"]
    assert "includeTags" in scrape(node, site.url, includeTags=["table"])["warning"]
    given = [site.url + "#top", site.url + "/a/../empty"]
    job = finished(node, "/v2/batch/scrape/" + node.post("/v2/batch/scrape", {"urls": given})["id"])
    assert sorted(each["metadata"]["sourceURL"] for each in job["data"]) == given


def test_refreshes(lab: Lab) -> None:
    followed = {
        "/now": refresh("0; url=target"),
        "/soon": refresh("5;URL='/now'", "<p>This page has moved."),
        "/header": Reply(headers={"Refresh": "0; url=/target"}),
    }
    kept = {
        "/session": refresh("900; url=/target", "<p>Account"),
        "/reload": refresh("0", "<p>Scores"),
        "/fallback": Reply('<noscript><meta http-equiv=refresh content="0; url=/target"></noscript><p>Text'),
    }
    loop = {"/ping": refresh("0; url=pong"), "/pong": refresh("0; url=ping")}
    site, node = Site(lab, followed | kept | loop | {"/target": article("otters")}), start_node(lab)
    for path in followed | kept:
        metadata = scrape(node, site.url + path)["metadata"]
        expected = site.url + ("/target" if path in followed else path)
        assert (metadata["sourceURL"], metadata["url"]) == (site.url + path, expected)
    assert "redirect" in scrape(node, site.url + "/ping")["warning"]
    site.pages["/"] = links("/now", "/target")
    assert paths(site, crawl(node, site.url)["data"]) == ["/", "/target"]


def test_a_timeout_names_the_status_behind_it(lab: Lab) -> None:
    site = Site(lab, {"/": Reply(status=429, headers={"Retry-After": "50"}), "/other": links()})
    node = start_node(lab)
    cause = "status 429 and asked for a wait of 50 s"
    refusal(node, "/v2/scrape", {"url": site.url, "timeout": 4000}, 408, cause)
    # The host's pause holds for the next requests too.
    for route in ("/v2/scrape", "/v2/map"):
        refusal(node, route, {"url": site.url + "/other", "timeout": 200}, 408, cause)


def test_a_timeout_names_a_crawl_delay(lab: Lab) -> None:
    site = Site(lab, {"/": links(), "/robots.txt": Reply("User-agent: *\nCrawl-delay: 50\n", "text/plain")})
    refusal(start_node(lab), "/v2/scrape", {"url": site.url, "timeout": 4000}, 408, "delay of 50000 ms")


def test_a_map_finds_a_word_that_is_not_ascii(lab: Lab) -> None:
    site = Site(lab, {"/": links("/Käse", "/brot")})
    found = start_node(lab).post("/v2/map", {"url": site.url, "search": "käse"})["links"]
    assert [link["url"] for link in found] == [site.url + quote("/Käse")]


def test_path_rules(lab: Lab) -> None:
    old = quote("/größe/1")
    pages = {
        old: links(),
        "/orders": redirect("/login"),
        "/login": links(),
        "/news/1": links(),
        "/a": links(),
    }
    site, node = (
        Site(lab, pages | {"/": links(*(path for path in pages if path != "/login"))}),
        start_node(lab),
    )
    job = crawl(node, site.url, excludePaths=["^/größe/", " ^/login", " news/*", ""])
    assert paths(site, job["data"]) == ["/", "/a"] and "/login" not in site.paths
    for pattern in ("größe", quote("größe").lower()):
        assert paths(site, crawl(node, site.url, includePaths=[pattern])["data"]) == ["/", old]


def test_a_crawl_does_not_end_silently_at_its_seed(lab: Lab) -> None:
    pages = {"/docs": redirect("/v3/intro"), "/v3/intro": links("setup", "/blog"), "/v3/setup": links()}
    site, node = (
        Site(lab, pages | {"/blog": links(), "/manual": redirect("/v4"), "/v4/a": links()}),
        start_node(lab),
    )
    site.pages["/v4"] = links("/v4/a", "/blog")
    assert paths(site, crawl(node, site.url + "/docs")["data"]) == ["/v3/intro", "/v3/setup"]
    assert paths(site, crawl(node, site.url + "/manual")["data"]) == ["/v4", "/v4/a"]
    assert "crawlEntireDomain" in crawl(node, site.url + "/v3/intro")["warning"]
    assert "no sitemap" in crawl(node, site.url + "/v4", sitemap="only")["warning"]

    def listing(root: str, entry: str, *targets: str) -> Reply:
        rows = "".join(f"<{entry}><loc>{site.url}{target}</loc></{entry}>" for target in targets)
        return Reply(f"<{root}>{rows}</{root}>", "application/xml")

    site.pages["/maps/pages.xml"] = listing("urlset", "url", "/blog", "/v3/setup")
    site.pages["/sitemaps/all.xml"] = listing("sitemapindex", "sitemap", "/maps/pages.xml")
    for seed in (site.url + "/maps/pages.xml", site.url + "/sitemaps/all.xml"):
        assert paths(site, crawl(node, seed)["data"]) == ["/blog", "/v3/setup"]
        found = node.post("/v2/map", {"url": seed})["links"]
        assert [link["url"].removeprefix(site.url) for link in found] == ["/blog", "/v3/setup"]
    assert "includePaths" in crawl(node, site.url + "/maps/pages.xml", includePaths=["none"])["error"]


def test_a_page_named_like_a_sitemap_keeps_its_directory(lab: Lab) -> None:
    pages = {"/sitemap-tools/": links("checker", "/blog"), "/sitemap-tools/checker": links()}
    site, node = Site(lab, pages | {"/blog": links()}), start_node(lab)
    found = paths(site, crawl(node, site.url + "/sitemap-tools/")["data"])
    assert found == ["/sitemap-tools/", "/sitemap-tools/checker"] and "/blog" not in site.paths, found


def test_requests_of_n8n(lab: Lab) -> None:
    site, node = Site(lab, {"/": links()}), start_node(lab)
    assert node.get("/v2/team/credit-usage")["data"]["remainingCredits"] > 0
    assert node.request("GET", "/v2/team/credit-usage", headers={"Authorization": "Bearer no"}).status == 401
    seen = record_headers(site)
    options = {
        "headers": {"key": "X-Shop", "value": "1"},
        "includeTags": {},
        "excludeTags": [""],
        "location": {},
    }
    assert len(crawl(node, site.url, ignoreSitemap=True, prompt="", scrapeOptions=options)["data"]) == 1
    assert "X-Shop" in seen["/"] and "/sitemap.xml" not in seen


def test_forwarded_schemes(lab: Lab) -> None:
    site, node = Site(lab, {"/": links()}), start_node(lab, {"api": {"trusted_proxies": ["192.0.2.0/24"]}})
    for field, scheme in [("https", "https"), ("HTTPS, http", "https"), ("ftp", "http")]:
        job = node.call("POST", "/v2/crawl", {"url": site.url}, {"X-Forwarded-Proto": field})
        assert job["url"].startswith(scheme + "://"), (field, job)
    command = [lab.binary, "serve", "--port=0", "--set=api.trusted_proxies=proxy"]
    done = subprocess.run(command, cwd=lab.directory, capture_output=True, text=True, timeout=120)
    assert done.returncode != 0 and "CIDR" in done.stderr, done.stderr


def test_a_crawl_finds_its_pages_among_the_later_entries_of_a_large_sitemap(lab: Lab) -> None:
    entries = "".join(f"<url><loc>/{number}</loc></url>" for number in range(50_002))
    pages = {"/sitemap.xml": Reply(f"<urlset>{entries}</urlset>", "text/xml"), "/50001": links()}
    site, node = Site(lab, pages), start_node(lab)
    job = crawl(node, site.url + "/sitemap.xml", includePaths=["^/50001$"])
    assert paths(site, job["data"]) == ["/50001"] and "no link" not in str(job), job
