"""When many URLs give one page, the site's own answers show whether it is missing, a stand-in or real."""

import itertools
import json

import pytest
from Content.sites import FAST, Reply, Site, article, crawl, links, read_items, redirect, run, warnings
from Verdict.stand_ins import listed

ONE_AT_A_TIME = ("--concurrency", "1")
MENU = "".join(f'<a href="{name}/">{name}</a>' for name in ("about", "news", "shop", "contact"))
TOPICS = ["ants", "bees", "cats", "dogs", "eels", "figs", "gnus", "hens"]


class Scripted(Site):
    """`answer(path)` gives the reply for a path that `pages` lacks."""

    def __init__(self, lab, pages, answer):
        super().__init__(lab, pages)
        self.answer = answer

    def respond(self, request):
        reply = super().respond(request)
        is_known = request.path in (*self.pages, "/robots.txt")
        return reply if is_known else self.answer(request.path) or reply

    def extra_requests(self, items):
        return len(self.paths) - len(items) - 1


def not_found(path, filler=""):
    return Reply(f"<title>Oops</title><p>There is nothing at {path}.</p>{MENU}<style>{filler}</style>")


def errors(items):
    return {path: item["error"] for path, item in items.items() if "error" in item}


def topics(*more):
    pages = {f"/{topic}": article(topic) for topic in TOPICS}
    return pages | {"/": links(*pages, *more)}


@pytest.mark.parametrize(("filler", "kept"), [("", 1), ("p{margin:0}" * 2_000, 2)])
def test_missing_pages_with_status_200_are_errors_and_lead_nowhere(lab, filler, kept):
    site = Scripted(lab, topics("/old/gone"), lambda path: not_found(path, filler))
    items, summary = crawl(lab, site, "--max-pages", "200", *ONE_AT_A_TIME)
    junk = {path: item for path, item in items.items() if path.startswith("/old/")}
    assert sum("error" not in item for item in junk.values()) == kept, junk
    assert set(errors(items).values()) == {"http_4xx"} and len(junk) <= 1 + 4 * kept
    assert site.extra_requests(items) <= 3
    run(lab, "crawl", site.url, *FAST, *ONE_AT_A_TIME, "--no-state", "-o", "pages.warc")
    assert "mocra-missing" not in run(lab, "replay", "--warc", "pages.warc").stdout
    [warning] = summary["warnings"]
    assert (warning["code"], warning["example"]) == ("same_result", site.url + "/old/gone")


DEAD = [f"/old/{topic}" for topic in TOPICS]


def kept_junk(lab):
    return sum(
        row["title"] == "Oops" and "error" not in row for row in read_items(lab.directory / "items.jsonl")
    )


@pytest.mark.parametrize("ending", ["/", ".aspx"])
def test_the_impossible_url_ends_like_the_pages(lab, ending):
    pages = topics(*(path + ending for path in DEAD))
    site = Scripted(lab, pages, lambda path: not_found(path) if path.endswith(ending) else None)
    crawl(lab, site, "--depth", "1", *ONE_AT_A_TIME)
    assert kept_junk(lab) == 1


def test_neither_a_failed_test_nor_a_real_copy_ends_the_tests(lab):
    failures = [Reply(status=500)]

    def answer(path):
        return failures.pop() if failures and path.startswith("/old/mocra") else not_found(path)

    pages = topics("/copy", *DEAD) | {
        "/copy": article("ants", more=MENU),
        "/ants": article("ants", more=MENU),
    }
    site = Scripted(lab, pages, lambda path: answer(path) if path.startswith("/old/") else None)
    crawl(lab, site, "--depth", "1", *ONE_AT_A_TIME)
    assert kept_junk(lab) == 2 and not failures


def test_the_parent_serves_as_the_known_page_after_a_resume(lab):
    site = Scripted(lab, topics(*DEAD), not_found)
    crawl(lab, site, "--state", "state", "--depth", "1", "--max-pages", "9", *ONE_AT_A_TIME, code=4)
    run(lab, "crawl", "--resume", "state", "--max-pages", "-")
    assert kept_junk(lab) == 1


def test_a_site_whose_page_for_dead_links_also_serves_for_an_outage(lab):
    later = [f"/{topic}-too" for topic in TOPICS]
    pages = topics(*DEAD[:3], *later)
    site = Scripted(lab, pages, not_found)
    site.observers.append(lambda request: request.path == later[0] and pages.clear())
    items, _ = crawl(lab, site, "--depth", "1", *ONE_AT_A_TIME, code=3)
    assert {items[path]["error"] for path in later[2:]} == {"stand_in"}


def test_a_finding_holds_after_a_resume(lab):
    site = Scripted(lab, topics(*(f"/old/{topic}" for topic in TOPICS)), not_found)
    crawl(lab, site, "--state", "state", "--max-pages", "12", *ONE_AT_A_TIME, code=4)
    run(lab, "crawl", "--resume", "state", "--max-pages", "-")
    rows = read_items(lab.directory / "items.jsonl")
    assert sum(row["title"] == "Oops" and "error" not in row for row in rows) == 1
    assert sum("mocra-missing" in path for path in site.paths) == 1


@pytest.mark.parametrize("seed", ["/", "/ants"])
def test_the_home_page_keeps_its_row_if_it_answers_for_missing_pages(lab, seed):
    home = article("home", more="<a href=/ants>a</a><a href=/bees>b</a><a href=/index.html>c</a>")
    dead = "<a href=/x/1>1</a><a href=/x/2>2</a><a href=/x/3>3</a><a href=/bees>b</a>"
    pages = {"/": home, "/ants": Reply("<h1>Ants</h1>" + dead), "/bees": article("bees")}
    site = Scripted(lab, pages, lambda _: home)
    done = run(lab, "crawl", site.url + seed, *FAST, *ONE_AT_A_TIME, "--no-state")
    items = {row["url"].removeprefix(site.url): row for row in map(json.loads, done.stdout.splitlines())}
    assert {"/x/2", "/x/3"} <= errors(items).keys() <= {"/x/1", "/x/2", "/x/3"} and "/" in items


def test_a_site_that_gives_one_page_for_every_path_ends(lab):
    page = article("home", more=MENU)
    items, summary = crawl(lab, Scripted(lab, {}, lambda _: page), "--max-pages", "200")
    assert len(items) == 5 and not errors(items) and not summary["warnings"]


@pytest.mark.parametrize("is_list", [False, True])
def test_an_unknown_firewall_is_a_stand_in(lab, is_list):
    pages, numbers = topics(), itertools.count(7_000_000, 1_234)

    def answer(path):
        if len(site.paths) <= 5:
            return pages[path]
        return Reply(f"<title>Sorry</title><p>We cannot serve you now. Quote {next(numbers)}.")

    site = Scripted(lab, {}, answer)
    if is_list:
        rows, summary = listed(lab, site, pages, *ONE_AT_A_TIME)
    else:
        items, summary = crawl(lab, site, *ONE_AT_A_TIME, code=3)
        rows = items.values()
    # The four pages that were served come first, and then the first notice, which nothing has exposed yet.
    assert [row.get("error") for row in rows][4:] == [None] + ["stand_in"] * 4
    assert warnings(summary)["stand_in"] == 4 and warnings(summary)["same_result"] == 1


def test_pages_that_differ_in_real_figures_cost_one_request_and_others_none(lab):
    def gauge(path):
        number = int(path[1:]) if path[1:].isdigit() else 0
        return Reply(f"<title>Level</title><p>The gauge reads {number * 7}. Reference {100_000 + number}.")

    site = Scripted(lab, {"/": links(*(f"/{number}" for number in range(1, 30)))}, gauge)
    items, summary = crawl(lab, site, "--strict")
    assert not errors(items) and site.extra_requests(items) == 1 and not summary["warnings"]
    pages = {f"/{topic}": Reply(f"<title>Zoo</title><p>This page is on {topic[::-1]}.") for topic in TOPICS}
    aliases = {"/ants?from=mail": pages["/ants"], "/ants/index.html": pages["/ants"]}
    site = Scripted(lab, pages | aliases | {"/": links("/ants", *aliases, *pages)}, not_found)
    assert site.extra_requests(crawl(lab, site, "--strict", *ONE_AT_A_TIME)[0]) == 0


@pytest.mark.parametrize("has_any_number", [False, True])
def test_short_figures_beside_a_support_number_make_real_pages(lab, has_any_number):
    numbers = itertools.count(7_000_000)

    def gauge(path):
        number = int(path[1:]) if path[1:].isdigit() else 0
        text = f"<title>Level</title><p>The gauge reads {number * 7}. Request {next(numbers)}."
        return Reply(text) if number or has_any_number else None

    site = Scripted(lab, {"/": links(*(f"/{number}" for number in range(1, 30)))}, gauge)
    items, summary = crawl(lab, site)
    assert not errors(items) and site.extra_requests(items) == (5 if has_any_number else 3)
    assert warnings(summary).keys() == ({"same_result"} if has_any_number else set())


def test_the_number_of_one_of_two_servers_is_no_figure(lab):
    """The first request for a page again happens to reach the same server."""
    numbers, servers = itertools.count(7_000_000), itertools.cycle((1, 2))

    def answer(path):
        return Reply(f"<title>Oops</title><p>Nothing here, says web {next(servers)}. Quote {next(numbers)}.")

    crawl(lab, Scripted(lab, topics(*DEAD), answer), *ONE_AT_A_TIME)
    assert kept_junk(lab) == 1


def test_a_clock_on_the_page_for_missing_urls_is_no_figure(lab):
    """Its minute changes once, between the first two such pages."""
    numbers = itertools.count(7_000_000)

    def answer(path):
        number = next(numbers)
        return Reply(f"<title>Oops</title><p>Nothing here at 9:{10 + (number > 7_000_000)}. Quote {number}.")

    crawl(lab, Scripted(lab, topics(*DEAD), answer), *ONE_AT_A_TIME)
    assert kept_junk(lab) == 1


@pytest.mark.parametrize(("count", "warned"), [(6, None), (12, 12)])
def test_real_pages_with_one_short_text_are_a_possible_loss_only_if_they_are_most(lab, count, warned):
    gone = {
        f"/sold/{number}": Reply("<title>Shop</title><p>This item is sold out.") for number in range(count)
    }
    site = Scripted(lab, gone | topics(*gone), lambda _: None)
    items, summary = crawl(lab, site, *ONE_AT_A_TIME)
    assert not errors(items) and site.extra_requests(items) == 2
    assert warnings(summary).get("same_result") == warned


def test_a_scripts_shell_is_never_missing(lab):
    menu = "<title>App</title><p>Call us on any working day.</p>"
    shell = Reply(menu + "<div><div id=app></div></div><script src=/app.js></script>")
    site = Scripted(lab, topics("/app/1", "/app/2", "/app/3"), lambda _: shell)
    items, _ = crawl(lab, site)
    assert not errors(items) and site.extra_requests(items) == 0


@pytest.mark.parametrize("gate", ["/age{}", "/age?back={}"])
def test_a_form_that_carries_several_paths_is_a_gate(lab, gate):
    form = Reply("<title>Store</title><p>When were you born?<form method=post><input name=year></form>")
    games = {f"/game/{number}": redirect(gate.format(f"/game/{number}")) for number in range(4)}
    site = Scripted(lab, topics() | games, lambda path: form if path.startswith("/age") else None)
    rows, summary = listed(lab, site, ["/ants", *games], *ONE_AT_A_TIME)
    assert [row.get("error") for row in rows] == [None] + ["stand_in"] * 4
    assert warnings(summary) == {"stand_in": 4}


def test_a_contact_form_under_a_language_is_no_gate(lab):
    form = Reply("<title>Contact</title><p>Write us a message.<form method=post><input name=text></form>")
    paths = [f"/contact?topic={topic}" for topic in TOPICS[:4]]
    moved = {path: redirect("/en" + path) for path in paths} | {"/en" + path: form for path in paths}
    site = Site(lab, topics(*paths) | moved)
    assert not errors(crawl(lab, site, "--strict")[0])


@pytest.mark.parametrize("limit", [2, 3])
def test_a_stop_does_not_forget_a_page_that_lacked_its_cookie(lab, limit):
    class Gated(Site):
        def respond(self, request):
            reply = super().respond(request)
            if request.path == "/" or reply.status == 404 or request.headers.get("Cookie"):
                return reply
            return article("welcome")

    pages = topics()
    pages["/"] = Reply(pages["/"].body, headers={"Set-Cookie": "visitor=1"})
    crawl(lab, Gated(lab, pages), "--state", "state", "--max-pages", limit, code=4)
    run(lab, "crawl", "--resume", "state", "--max-pages", "-")
    assert {row["title"] for row in read_items(lab.directory / "items.jsonl")} >= set(TOPICS)


def changes(lab, site, *flags, code=0):
    flags = ("--changes", "--state", "state", "--markdown-dir", "pages", *ONE_AT_A_TIME, *flags)
    done = run(lab, "crawl", site.url + "/", *FAST, *flags, code=code)
    return {
        row["url"].removeprefix(site.url): row["change"] for row in map(json.loads, done.stdout.splitlines())
    }


def documents(lab):
    return "".join(path.read_text() for path in (lab.directory / "pages").rglob("*.md"))


def test_a_recrawl_removes_pages_that_are_missing_with_status_200(lab):
    site = Scripted(lab, topics(), lambda path: Reply(f"<title>Oops</title><p>There is nothing at {path}."))
    changes(lab, site)
    del site.pages["/cats"], site.pages["/dogs"]
    assert changes(lab, site) == {"/cats": "removed", "/dogs": "removed"}


def test_a_recrawl_removes_nothing_for_a_section_that_gives_one_page(lab):
    shop = {f"/shop/{topic}": article(topic + " food") for topic in TOPICS[:3]}
    closed = Reply("<title>Shop</title><p>We are taking stock, and will open again soon.")
    site = Scripted(lab, shop | topics(*shop), lambda path: closed if path.startswith("/shop/") else None)
    changes(lab, site)
    site.pages = topics(*shop)
    assert "removed" not in changes(lab, site).values()


def test_a_forward_moves_a_document_only_to_content_of_its_own(lab):
    def forward(target):
        return Reply(f"<a href=/>Home</a><script>location = '{target}'</script>")

    site = Site(lab, topics())
    changes(lab, site, "--documents")
    site.pages["/login"] = Reply("<h1>Log in</h1><form><input name=user><input type=password></form>")
    site.pages |= {"/ants": forward("/login"), "/bees": forward("/gone"), "/cats": forward("/felines")}
    site.pages["/felines"] = article("cats")
    found = changes(lab, site, "--documents")
    assert found["/cats"] == "changed" and found.keys().isdisjoint({"/ants", "/bees"})
    assert [documents(lab).count(f"# About {topic}") for topic in ("ants", "bees", "cats")] == [1, 1, 1]
    site.pages |= {f"/{topic}": forward("/closed") for topic in TOPICS} | {"/closed": article("holidays")}
    assert (found := changes(lab, site, "--documents")) == {"/closed": "new"}, found
    assert all(f"About {topic}" in documents(lab) for topic in TOPICS)
