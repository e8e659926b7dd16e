"""Losses are counted in pages, and a run without a success does not pass for one."""

import threading
import time

import pytest
from Content.sites import FAST, Reply, Site, article, crawl, links, redirect, run, warnings
from Reachability.frontier import Web, page
from Verdict.stand_ins import LOGIN, listed

NO_RETRIES = ("--set", "crawler.request_max_retries=0")
MODULE = """[[modules]]
name = "shop"
start = ["{url}/list"]
nodes = [{{ key = "list", each = "css:li", fields = {{ name = "css:::text" }}, paginate = {{ css = "a" }} }}]
"""
MARKS = [
    "<title>Request Rejected</title>The requested URL was rejected. Your support ID is: 7301122",
    '<script src="/TSPD/08ab?type=7"></script><body><noscript>Please enable JavaScript.</noscript>',
    '<script src="/x/y"></script><div id="sec-if-cpt-container"><p>Powered and protected by</p></div>',
    "<title>Checking your browser - reCAPTCHA</title><script src=/r.js></script>",
    "<title>Waiting Room powered by Cloudflare</title><meta http-equiv=refresh content=20>Wait",
]


@pytest.mark.parametrize(("status", "code"), [(500, 3), (403, 3), (404, 0)])
def test_a_failed_next_page_is_a_certain_loss_unless_it_is_missing(lab, status, code):
    pages = {
        "/list": Reply("<li>Kettle</li><a href=/list?page=2>Next</a>"),
        "/list?page=2": Reply(status=status),
    }
    site = Site(lab, pages | {"/": links("/list")})
    (lab.directory / "shop.toml").write_text(MODULE.format(url=site.url))
    run(lab, "crawl", "--module", "shop.toml", *FAST, *NO_RETRIES, "--no-state", code=code)
    assert ("pages_lost" in warnings(crawl(lab, site, *NO_RETRIES, code=code)[1])) == bool(code)


@pytest.mark.parametrize(("is_listed", "status", "code"), [(True, 500, 3), (True, 403, 0), (False, 500, 0)])
def test_a_failed_sitemap_is_a_certain_loss_if_the_site_has_listed_it(lab, is_listed, status, code):
    site = Site(lab, {"/": article("bees"), "/sitemap.xml": Reply(status=status)})
    if is_listed:
        site.pages["/robots.txt"] = Reply(f"Sitemap: {site.url}/sitemap.xml", "text/plain")
    crawl(lab, site, "--sitemap", *NO_RETRIES, code=code)


def test_a_closed_post_with_a_number_is_no_next_page(lab):
    crawl(lab, Site(lab, {"/": links("/?p=17"), "/?p=17": Reply(status=403)}))


def test_assets_do_not_dilute_the_lost_share(lab):
    images = {f"/{number}.png": Reply(b"\x89PNG\r\n\x1a\n", "image/png") for number in range(40)}
    lost = {f"/lost-{name}": Reply(status=500) for name in "abc"}
    home = Reply(links(*lost).body + "".join(f"<img src={path}>" for path in images))
    _, summary = crawl(
        lab, Site(lab, images | lost | {"/": home}), "--assets", "-o", "a.warc", *NO_RETRIES, code=3
    )
    assert warnings(summary)["pages_lost"] == 3


@pytest.mark.parametrize("status", [401, 402, 403, 430])
def test_refusals_are_a_loss_if_they_are_most_pages(lab, status):
    refused = {f"/paid-{name}": Reply("Pay first", status=status) for name in "abcd"}
    site = Site(lab, refused | {"/": links(*refused)})
    assert warnings(crawl(lab, site, "--no-state", code=3)[1]) == {"pages_lost": 4}
    assert not listed(lab, site, ["/", *refused], "--no-state")[1]["warnings"]
    free = {f"/{topic}": article(topic) for topic in ("ants", "bees", "cats", "dogs")}
    site.pages |= free | {"/": links(*refused, *free)}
    crawl(lab, site, "--no-state", "--strict")


def test_a_crawl_whose_only_page_is_a_login_form_fails(lab):
    _, summary = crawl(lab, Site(lab, {"/": redirect("/login"), "/login": Reply(LOGIN.body[:-22])}), code=3)
    assert "no_items" in warnings(summary)


@pytest.mark.parametrize(("status", "is_kept"), [(403, True), (404, False)])
def test_a_list_that_is_refused_keeps_the_earlier_output(lab, status, is_kept):
    (lab.directory / "rows.jsonl").write_text('{"day": "yesterday"}\n')
    rows, _ = listed(lab, Site(lab, {"/a": Reply(status=status)}), ["/a"], code=1)
    assert (rows == [{"day": "yesterday"}]) == is_kept


def test_known_marks_decide_only_on_a_stub(lab):
    checks = {f"/{number}": Reply(html) for number, html in enumerate(MARKS)}
    own = {
        "/faq": article("Request Rejected", more="<p>Quote your support ID."),
        "/app": Reply(
            '<script src="/TSPD/08ab?type=9"></script><script src=/app.js></script><div id=app></div>'
        ),
    }
    rows, _ = listed(lab, Site(lab, checks | own), [*checks, *own])
    assert {row["url"].rpartition("/")[2] for row in rows if "error" in row} == set("01234")


def test_a_script_that_leads_to_the_login_shows_an_ended_session(lab):
    pages = {f"/{name}": Reply("<a href=/>Home</a><script>location = '/login'</script>") for name in "abc"}
    site = Site(lab, pages | {"/": links(*pages), "/login": LOGIN})
    assert "login_required" in warnings(crawl(lab, site, "--cookie", "id=1", code=3)[1])


@pytest.mark.variants
@pytest.mark.parametrize("status", [403, 430])
def test_hosts_that_refuse_together_share_a_limit(lab, status):
    lock, bucket = threading.Lock(), {"tokens": 10.0, "at": time.monotonic()}

    def serve(host, path):
        with lock:
            now = time.monotonic()
            bucket.update(tokens=min(10.0, bucket["tokens"] + (now - bucket["at"]) * 10), at=now)
            if bucket["tokens"] < 1:
                return Reply(status=status)
            bucket["tokens"] -= 1
        return page(host) if path == "/" else None

    names = [f"shop{number}.test" for number in range(30)]
    web = Web(lab, names, serve)
    (lab.directory / "list").write_text("\n".join(map(web.url, names)))
    web.crawl("--from", "list", "--list", "--no-state")
    assert (lab.directory / "items.jsonl").read_text().count('"status":200') >= 27
