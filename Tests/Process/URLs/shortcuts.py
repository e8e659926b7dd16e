"""Removed session ids, merged mirrors, omitted cookies and conditional requests, where they fail and work."""

import itertools

import pytest
from Content.sites import FAST, Reply, Site, article, crawl, links, read_items, redirect, run, warnings
from Reachability.frontier import Web, page

TOKEN = "3f9a1c7be2d04a6f9c1e7b5d2a8c4e60"
TOPICS = ["ants", "bees", "wasps", "moths", "beetles", "crickets"]
REFUSALS = {
    "redirect": redirect("/welcome"),
    "notice behind a redirect": redirect("/cookies-required"),
    "status": Reply("No entry", status=403),
    "notice": Reply("Please enable cookies."),
    "page": article("expiry"),
}


class Scripted(Site):
    def __init__(self, lab, serve):
        self.serve = serve
        super().__init__(lab, {})

    def respond(self, request):
        missing = super().respond(request)
        return missing if request.path == "/robots.txt" else self.serve(request) or missing


def setting(cookie, reply):
    reply.headers["Set-Cookie"] = cookie + "; Path=/"
    return reply


def titles(lab, seed, *flags, code=0):
    run(lab, "crawl", seed, *FAST, "-o", "items.jsonl", *flags, code=code)
    return [item.get("title") for item in read_items(lab.directory / "items.jsonl")]


def gated(lab, refusal):
    def serve(request):
        if request.path == "/":
            return setting("visitor=1", links(*TOPICS))
        if request.path[1:] in TOPICS:
            return article(request.path[1:]) if request.headers["Cookie"] == "visitor=1" else refusal
        return article("arrival")

    return Scripted(lab, serve)


@pytest.mark.parametrize("flags", [["--no-state"], ["--concurrency", "4"]])
@pytest.mark.parametrize("refusal", REFUSALS)
def test_a_site_that_needs_its_own_cookie_gives_each_page_once(lab, refusal, flags):
    found = titles(lab, gated(lab, REFUSALS[refusal]).url, *flags)
    assert [found.count(topic) for topic in TOPICS] == [1] * len(TOPICS)


@pytest.mark.parametrize("pages", ["1", "2", "5"])
def test_a_resume_keeps_the_cookie_the_suspects_and_the_verdict(lab, pages):
    site = gated(lab, REFUSALS["status"])
    titles(lab, site.url, "--state", "state", "--max-pages", pages, code=4)
    found = titles(lab, site.url, "--resume", "state", "--max-pages", "-")
    assert [found.count(topic) for topic in TOPICS] == [1] * len(TOPICS)
    # The fourth shows that the refusals have not just passed.
    assert sum(path[1:] in TOPICS and not cookie for path, cookie in site.requests) == 4


def test_refusals_that_pass_turn_no_cookies_on_and_lose_no_page(lab):
    def serve(request):
        if request.path == "/":
            return setting("visitor=1", links(*TOPICS))
        return REFUSALS["status"] if next(visits) < 3 else article(request.path[1:])

    visits, site = itertools.count(), Scripted(lab, serve)
    found = titles(lab, site.url)
    assert [found.count(topic) for topic in TOPICS] == [1] * len(TOPICS)
    assert sum(cookie is not None for _, cookie in site.requests) == 1


def test_language_links_and_broken_links_cost_no_request_and_turn_no_cookies_on(lab):
    def serve(request):
        if request.path.startswith("/language/"):
            return setting("language=" + request.path[10:12], redirect("/"))
        if request.path[1:] in TOPICS:
            more = "".join(f'<a href="/language/{code}?from={request.path}">x</a>' for code in ("de", "fr"))
            return setting(f"session={TOKEN}{next(visits)}", article(request.path[1:], more=more))
        return setting("language=en", links(*TOPICS, *"abcd")) if request.path == "/" else None

    visits, site = itertools.count(), Scripted(lab, serve)
    assert warnings(crawl(lab, site)[1]) == {}
    assert len(site.paths) == len(set(site.paths)) == 24
    assert not any(cookie for _, cookie in site.requests)


def test_pages_that_cookies_do_not_open_cost_one_request(lab):
    pages = {"/": setting("visitor=1", links(*TOPICS)), "/members": article("members")}
    site = Site(lab, pages | {f"/{topic}": redirect("/members") for topic in TOPICS})
    assert len(crawl(lab, site)[0]) == 8
    assert sum(cookie is not None for _, cookie in site.requests) == 1 and len(site.paths) == 10


@pytest.mark.parametrize("refusal", [None, REFUSALS["redirect"], REFUSALS["page"]])
@pytest.mark.parametrize("parameter", ["?sid=", ";jsessionid="])
def test_a_session_id_that_the_site_needs_comes_back(lab, parameter, refusal):
    def serve(request):
        if request.path == "/":
            return links(*(f"/{topic}{parameter}{TOKEN}" for topic in TOPICS))
        topic, _, token = request.path[1:].partition(parameter)
        return article(topic) if token == TOKEN or topic == "welcome" else refusal

    found = titles(lab, Scripted(lab, serve).url)
    assert [found.count(topic) for topic in TOPICS] == [1] * len(TOPICS)


def test_a_session_id_that_the_site_does_not_need_costs_no_request(lab):
    def serve(request):
        more = "".join(f'<a href="/{topic}?sid={TOKEN}{len(site.paths)}">x</a>' for topic in TOPICS)
        return article(request.path, more=more)

    site = Scripted(lab, serve)
    assert warnings(crawl(lab, site)[1]) == {}
    assert sorted(site.paths) == sorted(["/", "/robots.txt", *(f"/{topic}" for topic in TOPICS)])


@pytest.mark.parametrize("exists", [True, False])
def test_a_merged_link_that_fails_is_tried_as_written(lab, exists):
    def serve(host, path):
        if path == "/robots.txt" or path == "/old" and not (exists and host == names[0]):
            return None
        first = [web.url(name, f"/{number}") for number in range(6) for name in names] + ["/a"]
        return page(path, {"/": first, "/a": ["/b"], "/b": [web.url(names[0], "/old")]}.get(path, []))

    names = ["site.test", "www.site.test"]
    web = Web(lab, names, serve)
    web.crawl(web.url(names[0]), "--delay", "20")
    old = [item for item in read_items(lab.directory / "items.jsonl") if item["url"].endswith("/old")]
    assert [item["status"] for item in old] == [200 if exists else 404]
    assert web.pages(names[1]).count("/old") == 1 and web.pages(names[0]).count("/old") == 1 + exists


@pytest.mark.parametrize(("tag", "changes"), [('"b"', ["changed"]), ('W/"a-gzip"', [])])
def test_a_304_with_another_entity_tag_is_no_evidence(lab, tag, changes):
    def serve(request):
        if request.headers["If-None-Match"]:
            return Reply(status=304, headers={"ETag": tag})
        reply = article(TOPICS[len(site.paths)])
        reply.headers["ETag"] = '"a"'
        return reply

    site = Scripted(lab, serve)
    crawl(lab, site, "--changes")
    assert [item["change"] for item in crawl(lab, site, "--changes")[0].values()] == changes
    assert site.paths.count("/") == 2 + len(changes)
