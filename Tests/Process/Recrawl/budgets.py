"""Passes that end at a limit: the shares of known and new pages, the carried queue, removals and dates."""

import time
from collections import Counter

import pytest
from Content.sites import Reply, Site, article, links, wait_until
from Reachability.frontier import Web, page
from Recrawl.passes import articles
from Recrawl.recrawls import Crawl, changes


class Tree(Site):
    """Page N links to the next six of its level. Each has the site's `edition`."""

    def __init__(self, lab, size, host="127.0.0.1"):
        super().__init__(lab, {}, host)
        self.size, self.edition, self.gone = size, 0, set()

    def respond(self, request):
        reply, number = super().respond(request), request.path[1:] or "0"
        if not number.isdigit() or request.path in self.gone:
            return reply
        below = range(6 * int(number) + 1, min(6 * int(number) + 7, self.size))
        anchors = "".join(f'<a href="/{child}">{child}</a> ' for child in below)
        return article(f"tree {number}", more=f"<p>Edition {self.edition}. {anchors}")


def kinds(items):
    return Counter(item["change"] for item in items)


def dated(site, dates):
    entries = "".join(
        f"<url><loc>{site.url}{path}</loc><lastmod>{date}</lastmod></url>" for path, date in dates.items()
    )
    site.pages["/sitemap.xml"] = Reply(f"<urlset>{entries}</urlset>", "application/xml")


def dated_site(lab, count):
    site = articles(lab, **{f"p{number}": f"topic {number}" for number in range(count)})
    dates = dict.fromkeys((f"/p{number}" for number in range(count)), "2024-03-01T10:15:00Z")
    dated(site, dates)
    return site, dates


@pytest.mark.parametrize(("share", "known"), [(0.5, 20), (0.2, 8)])
def test_known_and_new_pages_share_the_budget(lab, share, known):
    site = Tree(lab, 100_000)
    crawl = Crawl(lab, site.url, "--changes", "--max-pages=41", f"--set=frontier.refresh_share={share}")
    first = {item["url"] for item in crawl.run(code=4)}
    site.edition = 1
    assert kinds(crawl.run(code=4)) == {"changed": 1 + known, "new": 40 - known}
    assert not first & {item["url"] for item in crawl.items if item["change"] == "new"}
    figures = crawl.summary["changes"]["freshness"]
    assert (figures["refreshed"], figures["new"], figures["pages"]) == (1 + known, 40 - known, 81 - known)
    assert figures["carried"] > 100


def test_known_pages_get_their_share_when_another_host_has_all_new_ones(lab):
    small, large = Tree(lab, 30), Tree(lab, 100_000, "127.0.0.2")
    crawl = Crawl(lab, small.url, "--changes", "--allow-host=127.0.0.2")
    crawl.run()
    small.edition = 1
    small.observers.append(lambda _: time.sleep(0.02))
    crawl.run(large.url, "--max-pages=25", "--concurrency=1", code=4)
    assert kinds(crawl.items)["changed"] >= 12 and kinds(crawl.items)["new"] >= 11


def test_known_pages_get_their_share_among_thousands_of_new_hosts(lab):
    names = [f"site{number}.test" for number in range(12_000)]

    def serve(host, path):
        first = 20 * int(host[4:-5]) % (len(names) - 20)
        return page(host, [web.url(name) for name in names[first + 1 : first + 21]]) if path == "/" else None

    web = Web(lab, names, serve)
    flags = (web.url(names[0]), "--allow-host=*", "--changes", "--state=state", "--max-pages=400")
    web.crawl(*flags, code=4)
    web.requests.clear()
    figures = web.crawl(*flags, code=4)["changes"]["freshness"]
    assert figures["refreshed"] >= 195 and figures["new"] >= 195, figures
    # New hosts are not asked for their robots.txt while their pages have to wait.
    assert len(web.requests) < 3_000


def test_a_pass_continues_the_queue_and_a_seeds_new_links_come_first(lab):
    site = articles(lab, **{f"p{number}": f"topic {number}" for number in range(40)})
    crawl = Crawl(lab, site.url, "--changes", "--concurrency=1")
    seen = {path for _, path in changes(crawl.run("--max-pages=9", code=4))}
    site.pages |= {"/": links("/news"), "/news": article("news")}
    found = [path for kind, path in changes(crawl.run("--max-pages=9", code=4)) if kind == "new"]
    assert len(found) == 4 and "/news" in found
    # Nothing links to the others any more, and a limit that is not reached leaves nothing out.
    site.requests.clear()
    seen |= {*found, *(path for _, path in changes(crawl.run("--max-pages=500")))}
    assert seen == set(site.pages) and sorted(site.paths) == sorted(site.pages)


def test_a_page_that_changes_is_visited_more_often(lab):
    site = articles(lab, **{f"p{number}": f"topic {number}" for number in range(12)})
    crawl = Crawl(lab, site.url, "--changes")
    for number in range(9):
        site.pages["/p7"] = article("topic 7", more=f"<p>Edit {number}")
        if number == 3:
            site.requests.clear()
        crawl.run(*["--max-pages=5"] * (number >= 3), code=None)
    visits = Counter(site.paths)
    assert visits["/p7"] >= 4 and max(visits[f"/p{number}"] for number in range(12) if number != 7) <= 3


def test_a_limited_pass_removes_a_page_but_none_in_an_outage(lab):
    site = Tree(lab, 30)
    crawl = Crawl(lab, site.url, "--changes")
    crawl.run()
    crawl.arguments += ["--max-pages=20"]
    site.gone = {"/", *(f"/{number}" for number in range(30))}
    for _ in range(2):
        crawl.run(code=None)
        assert crawl.summary["changes"]["removed"] == 0
    site.gone = {"/25"}
    assert [change for _ in range(4) for change in changes(crawl.run(code=4))] == [("removed", "/25")]


def test_a_limited_pass_withholds_the_removal_of_most_pages(lab):
    site = Tree(lab, 30)
    crawl = Crawl(lab, site.url, "--changes")
    crawl.run()
    site.gone = {f"/{number}" for number in range(3, 30)}
    warnings = set()
    for _ in range(3):
        assert crawl.run("--max-pages=20", code=None) == []
        warnings |= crawl.warnings
    assert "removals_withheld" in warnings
    # A pass that sees few pages remembers the others.
    assert [crawl.run("--max-pages=7", code=None) for _ in range(2)] == [[], []]
    missing = {path for path in site.paths[30:] if path in site.gone}
    removed = {path for _, path in changes(crawl.run("--max-pages=2", "--confirm-removals", code=4))}
    assert missing <= removed <= site.gone


def test_a_limited_pass_repeats_the_changes_of_a_killed_one(lab):
    site = Tree(lab, 60)
    crawl = Crawl(lab, site.url, "--changes", "--concurrency=1")
    crawl.run()
    site.edition = 1
    process = crawl.start("--max-pages=20", "--delay=100")
    wait_until("some changes", lambda: kinds(crawl.items)["changed"] >= 4)
    process.kill()
    process.communicate()
    written = set(changes(crawl.items))
    assert written <= set(changes(crawl.run("--max-pages=20", code=4)))


def test_a_new_date_or_a_lost_entry_brings_a_visit_forward(lab):
    site, dates = dated_site(lab, 60)
    crawl = Crawl(lab, site.url, "--changes", "--sitemap")
    crawl.run()
    site.pages["/p41"] = article("topic 41", more="<p>An edit.")
    del site.pages["/p17"], dates["/p17"]
    # The date is before the last visit, as behind a slow deployment.
    dated(site, dates | {"/p41": "2024-03-02T08:00:00Z"})
    site.observers.append(lambda request: request.path.startswith("/p") and time.sleep(0.05))
    found = changes(crawl.run("--max-pages=22", "--concurrency=1", code=4))
    assert found == [("changed", "/p41"), ("removed", "/p17")]


def test_a_missing_sitemap_is_remembered_and_many_give_one_line(lab):
    sites = [Tree(lab, 50, f"127.0.0.{number}") for number in (1, 2)]
    crawl = Crawl(lab, *(site.url for site in sites), "--changes", "--sitemap", "--max-pages=12")
    crawl.run(code=4)
    assert [note["count"] for note in crawl.summary["warnings"] if note["code"] == "sitemap_missing"] == [2]
    crawl.run(code=4)
    assert [site.paths.count("/sitemap.xml") for site in sites] == [1, 1]


def test_documents_follow_true_dates_until_one_proves_false(lab):
    site, dates = dated_site(lab, 6)
    crawl = Crawl(lab, site.url, "--changes", "--sitemap", "--documents")

    def visits(*flags):
        site.requests.clear()
        found = [path for _, path in changes(crawl.run(*flags)) if path in dates]
        return found, {path for path in site.paths if path in dates}

    crawl.run()
    assert visits() == ([], set())
    # A cache keeps the old page for one more pass.
    dated(site, dates | {"/p1": "2024-04-01T08:00:00Z"})
    assert visits() == ([], {"/p1"})
    site.pages["/p1"] = article("topic 1", more="<p>An edit.")
    assert [visits(), visits()] == [(["/p1"], {"/p1"}), ([], set())]
    sitemap, site.pages["/sitemap.xml"] = site.pages["/sitemap.xml"], Reply(status=404)
    assert visits() == ([], set(dates))
    site.pages |= {"/sitemap.xml": sitemap, "/p2": article("topic 2", more="<p>An edit without a date.")}
    assert [visits("--confirm-removals"), visits()] == [(["/p2"], set(dates)), ([], set(dates))]


def test_documents_revisit_only_the_lists_that_led_to_them(lab):
    noindex = "<meta name=robots content=noindex>"
    site = articles(lab, a="ants")
    site.pages |= {
        "/": links("/a", "/list", "/view"),
        "/list": Reply(noindex + '<p><a href="/more">More</a>'),
        "/more": Reply(noindex + '<p><a href="/b">Bees</a>'),
        "/view": Reply(noindex + '<p><a href="/a">Ants</a>'),
        "/b": article("bees"),
    }
    crawl = Crawl(lab, site.url, "--changes", "--documents")
    crawl.arguments += ["--robots=obey"]
    crawl.run()
    site.pages |= {"/more": Reply(noindex + '<p><a href="/c">Cats</a>'), "/c": article("cats")}
    for expected in ([("new", "/c")], []):
        site.requests.clear()
        assert changes(crawl.run()) == expected
        assert sorted(site.paths) == ["/", "/a", "/b", "/c", "/list", "/more", "/robots.txt"]
    crawl.run("--profile=none")
    assert "/view" in site.paths


@pytest.mark.variants
def test_a_later_pass_goes_no_deeper_into_a_trap(lab):
    class Calendar(Site):
        def respond(self, request):
            reply, day = super().respond(request), request.path.removeprefix("/?day=")
            if not day.isdigit():
                return reply
            return article("events", more=f'<a href="/?day={int(day) + 1}">Next</a>')

    crawl = Crawl(lab, Calendar(lab, {}).url + "/?day=1", "--changes", "--max-pages=500")
    count = len(crawl.run())
    assert count > 50 and crawl.summary["skipped"]["trap"] == 1
    assert crawl.run() == [] and crawl.summary["changes"]["unchanged"] > 50


def test_a_continuous_crawl_revisits_while_new_urls_wait(lab):
    site = Tree(lab, 1_000_000)
    Crawl(lab, site.url, "--revisit=1s..1s").start("--delay=20")
    wait_until("the revisits", lambda: all(site.paths.count(f"/{number}") > 1 for number in range(1, 7)))
    start = len(site.paths)
    wait_until("more requests", lambda: len(site.paths) > start + 40)
    assert 12 <= len(set(site.paths[start : start + 40]) - set(site.paths[:start])) <= 28
