"""Start URLs with a query, which may be searches that the server's session holds."""

import threading

import pytest
from Python.support import crawl, page, site, wait_until, write_spider

pytestmark = pytest.mark.python

TERMS = ["rice", "salt", "tea"]
SPIDER = """
start_urls = [f"{url}={{term}}" for term in {terms}]
def parse(self, response, term=None):
    text = response.text.partition("<p>")[2].partition("</p>")[0]
    with open("calls", "a") as file:
        print(text, file=file)
    yield {{"text": text, "term": term or text.split()[0]}}
    if text.endswith(" 1"):
        yield response.follow("?page=2", cb_kwargs={{"term": text.split()[0]}})
"""
COOKIE = {"Set-Cookie": "sid=1"}
LINK = "<a href='?page=2'>next</a>"
FULL_LINK = "<a href='?city=TERM&page=1'>first</a>"


def search(lab, name, link, terms=TERMS):
    held, key = {}, name.rpartition("&")[2]
    begun = set()

    def answer(request):
        held.update(request.query)
        term = request.query.get(key, held[key])
        begun.add(term)
        wait_until("all searches at once", lambda: len(begun) == len(terms))
        return page(f"<p>{term} {request.query.get('page', 1)}</p>{link.replace('TERM', term)}", **COOKIE)

    body = SPIDER.format(url=f"{site(lab, answer).url}/teas?{name}", terms=terms)
    run = crawl(lab, write_spider(lab, body), "--concurrency", 4)
    calls = (lab.directory / "calls").read_text().splitlines()
    assert sorted(calls) == sorted(item["text"] for item in run.items)
    assert len(calls) == 2 * len(terms)
    return run


@pytest.mark.parametrize(
    ("name", "link"), [("kind", LINK), ("city", ""), ("id=1&q", ""), ("city", LINK + FULL_LINK)]
)
def test_each_search_gets_its_own_pages_with_one_call_for_each(lab, name, link):
    run = search(lab, name, link)
    expected = [(term, f"{term} {number}") for term in TERMS for number in (1, 2)]
    assert sorted((item["term"], item["text"]) for item in run.items) == expected
    assert run.warnings == []


@pytest.mark.parametrize(("terms", "warnings"), [(TERMS, ["shared_search"]), (["tea"], [])])
def test_searches_that_only_the_callback_reveals_are_reported(lab, terms, warnings):
    assert search(lab, "kind_id", "", terms).warnings == warnings


def test_other_start_urls_with_a_query_are_fetched_once_and_concurrently(lab):
    pair = threading.Barrier(2, timeout=60)

    def answer(request):
        pair.wait()
        return page(f"<p>{request.query['id']}</p>", **COOKIE)

    server = site(lab, answer)
    body = SPIDER.format(url=f"{server.url}/tea?id", terms=list(range(6)))
    assert len(crawl(lab, write_spider(lab, body), "--concurrency", 2).items) == 6
    assert [one.path for one in server.seen].count("/tea") == 6
