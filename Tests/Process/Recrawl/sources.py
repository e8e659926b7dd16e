"""A refresh of documents through a wiki's list of recent changes, and when it must not rely on that list."""

import json
import time
from email.utils import formatdate
from itertools import pairwise
from urllib.parse import parse_qsl, urlsplit

import pytest
from Content.sites import Reply, Site, article, run
from Recrawl.recrawls import Crawl, changes

DAY = 86_400
TITLES = [f"Page_{letter}" for letter in "ABCDEFGHIJKLMNOPQRST"]


class Wiki(Site):
    """Its clock is years behind. Only the page `Index` links to the articles."""

    def __init__(self, lab):
        super().__init__(lab, {"/notes.txt": Reply("Oil the hinges first.", "text/plain")})
        self.now, self.log, self.texts, self.api = 1_500_000_000, [], {}, None
        self.times, self.revisions, self.users = [], {}, {}
        self.edit("Main_Page", '<a href="/wiki/Index">Index</a>')
        self.edit("Index", " ".join(f'<a href="/wiki/{title}">{title}</a>' for title in TITLES))
        for title in TITLES:
            self.edit(title, '<a href="/notes.txt">Notes</a>')
        self.now += 3_600

    def edit(self, title, text, namespace=0):
        self.now += 1
        self.texts[title] = text
        stamp = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.now))
        entry = {"type": "edit", "ns": namespace, "title": title.replace("_", " "), "timestamp": stamp}
        self.log.insert(0, entry | {"rcid": self.now, "revid": self.now})
        self.revisions[title] = self.now
        self.now += 1

    def delete(self, title):
        self.edit(title, "")
        del self.texts[title]
        self.log[0] |= {"type": "log", "logtype": "delete", "logaction": "delete"}

    def respond(self, request):
        reply, title = super().respond(request), request.path.removeprefix("/wiki/")
        self.times.append(time.monotonic())
        if request.path.startswith("/w/api.php?"):
            reply = self.api or self.query(dict(parse_qsl(urlsplit(request.path).query)))
        elif title in self.texts and request.path not in self.pages:
            values = {"wgPageName": title, "wgNamespaceNumber": 0, "wgAction": "view"}
            values |= dict.fromkeys(("wgCurRevisionId", "wgRevisionId"), self.revisions[title])
            head = (
                f"<script>RLCONF={json.dumps(values)}</script>"
                f'<link rel="EditURI" type="application/rsd+xml" href="{self.url}/w/api.php?action=rsd">'
            )
            reply = article(title, head, f"<p>{self.texts[title]}")
        reply.headers["Date"] = formatdate(self.now, usegmt=True)
        return reply

    def query(self, query):
        if query.get("prop") == "transcludedin":
            pages = {
                title: {"transcludedin": [{"title": user} for user in self.users.get(title, [])]}
                for title in query["titles"].split("|")
            }
            return Reply(json.dumps({"query": {"pages": pages}}), "application/json")
        start = int(query.get("rccontinue", 0))
        body = {
            "query": {"general": {"articlepath": "/wiki/$1"}, "recentchanges": self.log[start : start + 10]}
        }
        if start + 10 < len(self.log):
            body["continue"] = {"rccontinue": str(start + 10)}
        return Reply(json.dumps(body), "application/json")

    def visits(self):
        """The articles that were requested since the last call."""
        paths, self.requests = self.paths, []
        return {path.removeprefix("/wiki/") for path in paths if path.startswith("/wiki/")} - {"Main_Page"}


def first_pass(lab):
    wiki = Wiki(lab)
    crawl = Crawl(lab, wiki.url + "/wiki/Main_Page", "--documents", "--changes", "--content=text")
    crawl.arguments += ["--robots=obey"]
    assert len(crawl.run()) == 23 and wiki.visits() == {"Index", *TITLES}
    wiki.now += DAY
    return wiki, crawl


def test_only_named_and_uncovered_pages_are_fetched(lab):
    wiki, crawl = first_pass(lab)
    wiki.edit("Page_A", "An edit.")
    wiki.edit("Page_B", wiki.texts["Page_B"])
    wiki.edit("Unlinked_(new)", "News.")
    wiki.edit("User:Ann", "Of no interest.", namespace=2)
    for title in TITLES[2:7]:
        wiki.delete(title)
    # The list alone removes nothing.
    wiki.texts["Page_G"] = wiki.texts["Page_B"]
    wiki.pages["/notes.txt"] = Reply("Other notes", "text/plain")
    wiki.delete("Page_H")
    assert changes(crawl.run()) == [
        ("changed", "/notes.txt"),
        ("changed", "/wiki/Page_A"),
        ("new", "/wiki/Unlinked_(new)"),
        *(("removed", f"/wiki/Page_{letter}") for letter in "CDEFH"),
    ]
    assert wiki.visits() == {*TITLES[:8], "Unlinked_(new)"}
    assert crawl.summary["changes"]["unchanged"] == 16
    why = run(lab, "why", wiki.url + "/wiki/Index", "--state", crawl.state).stdout
    assert "has not changed" in why
    # A new page that arrives before the list is stored gets a second visit.
    assert crawl.run() == [] and wiki.visits() <= {"Unlinked_(new)"}


def test_a_template_refreshes_its_pages_until_they_show_the_edit(lab):
    wiki, crawl = first_pass(lab)
    wiki.users["Template:Hours"] = ["Page C"]
    wiki.edit("Template:Hours", "Open until six.", namespace=10)
    assert crawl.run() == [] and wiki.visits() == {"Page_C"}
    wiki.texts["Page_C"] = "Open until six."
    assert changes(crawl.run()) == [("changed", "/wiki/Page_C")] and wiki.visits() == {"Page_C"}
    assert crawl.run() == [] and wiki.visits() == set()


def test_a_cache_only_delays_an_edit(lab):
    wiki, crawl = first_pass(lab)
    cached_list, old = wiki.query({}), (wiki.texts["Page_A"], wiki.revisions["Page_A"])
    wiki.edit("Page_A", "An edit.")
    new = (wiki.texts["Page_A"], wiki.revisions["Page_A"])
    passes = [(cached_list, new, []), (None, old, []), (None, new, ["/wiki/Page_A"])]
    for wiki.api, version, expected in passes:
        wiki.texts["Page_A"], wiki.revisions["Page_A"] = version
        wiki.now += 3_600
        assert [path for _, path in changes(crawl.run())] == expected and "full_pass" not in crawl.warnings


def test_the_first_page_of_a_content_namespace_is_found(lab):
    wiki, crawl = first_pass(lab)
    wiki.edit("Help:Saws", "How to hold one.", namespace=12)
    assert changes(crawl.run()) == [("new", "/wiki/Help:Saws")]


def test_a_change_is_found_after_a_failure_a_limit_or_a_kill(lab):
    wiki, crawl = first_pass(lab)
    for title in ("Page_A", "Page_B", "New"):
        wiki.edit(title, "An edit.")
    wiki.now += DAY
    crawl.run("--max-pages=1", code=4)
    process = crawl.start()
    wiki.observers.append(lambda request: request.path == "/wiki/New" and process.kill())
    process.communicate(timeout=120)
    wiki.observers.clear()
    wiki.pages |= {path: Reply(status=500) for path in ("/wiki/Page_B", "/wiki/New")}
    assert changes(crawl.run(code=None)) == [("changed", "/wiki/Page_A")]
    del wiki.pages["/wiki/Page_B"], wiki.pages["/wiki/New"]
    wiki.visits()
    found = changes(crawl.run())
    assert ("changed", "/wiki/Page_B") in found and ("new", "/wiki/New") in found
    assert wiki.visits() == {"Page_B", "New"}


def lose_old_changes(wiki):
    wiki.log.clear()
    wiki.edit("Page_B", wiki.texts["Page_B"])


def flood(wiki):
    for _ in range(300):
        wiki.edit("Page_B", wiki.texts["Page_B"])


CAUSES = {
    "status 503": lambda wiki: setattr(wiki, "api", Reply(status=503)),
    "unknown format": lambda wiki: setattr(
        wiki, "api", Reply('{"query": {"recentchanges": [', "application/json")
    ),
    "reports an error": lambda wiki: setattr(wiki, "api", Reply('{"error": {}}', "application/json")),
    "robots.txt": lambda wiki: wiki.pages.update(
        {"/robots.txt": Reply("User-agent: *\nDisallow: /w/", "text/plain")}
    ),
    "reach back": lose_old_changes,
    "longer than": flood,
    "a week ago": lambda wiki: setattr(wiki, "now", wiki.now + 6 * DAY),
    "gone back": lambda wiki: setattr(wiki, "now", wiki.now - 2 * DAY),
}


@pytest.mark.parametrize("cause", CAUSES)
def test_a_doubtful_list_makes_a_full_pass(lab, cause):
    wiki, crawl = first_pass(lab)
    wiki.texts["Page_A"] = "What a template has added."
    CAUSES[cause](wiki)
    assert changes(crawl.run()) == [("changed", "/wiki/Page_A")]
    assert [cause in note["cause"] for note in crawl.summary["warnings"] if note["code"] == "full_pass"] == [
        True
    ]
    assert cause != "robots.txt" or not any("api.php" in path for path in wiki.paths)
    assert wiki.visits() == {"Index", *TITLES}
    wiki.api = None
    wiki.pages.pop("/robots.txt", None)
    wiki.now += 3_600
    if cause not in ("gone back", "longer than"):
        assert crawl.run() == [] and wiki.visits() == set()


def test_other_options_make_a_full_pass(lab):
    wiki, crawl = first_pass(lab)
    for flag in ("--profile=none", "--exclude=nothing", "--allow-host=localhost", "--write-unchanged"):
        crawl.run(flag)
        assert wiki.visits() == {"Index", *TITLES}, flag


def test_the_list_keeps_the_delay_and_a_skipped_page_uses_no_budget(lab):
    wiki, crawl = first_pass(lab)
    wiki.edit("Index", wiki.texts["Index"] + " And more.")
    wiki.times.clear()
    crawl.run("--delay=300", "--max-pages=5")
    assert wiki.visits() == {"Index"} and crawl.summary["ledger"]["done"] == 4
    # The links to the index and to the notes are skipped too, if they come before those pages' turns.
    assert 0 <= crawl.summary["skipped"]["unchanged"] - len(TITLES) <= 2
    assert min(later - earlier for earlier, later in pairwise(wiki.times[1:])) > 0.25


def test_the_entries_of_a_sitemap_are_skipped_too(lab):
    wiki = Wiki(lab)
    entries = "".join(f"<url><loc>{wiki.url}/wiki/{title}</loc></url>" for title in TITLES)
    wiki.pages["/sitemap.xml"] = Reply(f"<urlset>{entries}</urlset>", "application/xml")
    crawl = Crawl(lab, wiki.url + "/wiki/Main_Page", "--documents", "--changes", "--sitemap")
    # Pages that arrive before the list of changes are revisited once.
    for _ in range(2):
        crawl.run()
    wiki.visits()
    wiki.edit("Page_A", "An edit.")
    assert changes(crawl.run()) == [("changed", "/wiki/Page_A")]
    assert wiki.visits() == {"Page_A"}
