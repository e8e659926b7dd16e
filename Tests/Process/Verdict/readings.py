"""One table of sites gives the same documents through every command."""

import json
import re
from dataclasses import dataclass, field

import pytest
from Commands.alike import server
from Content.sites import FAST, Reply, Site, article, read_items, redirect, run, start
from ScrapeAPI.support import finished, start_node

NOINDEX = "<meta name=robots content=noindex>"
MODULE = """[[modules]]
name = "pages"
list = true
start = {}
nodes = [{{ key = "page", fields = {{ text = "css:body" }} }}]
"""


def page(topic, *targets, head=""):
    return article(topic, head, "".join(f"<a href={target}>more</a>" for target in targets))


def forward(html, **headers):
    return {"/": Reply(html, headers=headers), "/home": page("bees", "/a"), "/a": page("ants")}


@dataclass
class Row:
    pages: dict
    # The topics of a crawl's documents, and that of the seed's own.
    topics: str
    first: str
    seed: str = "/"
    # What an entry point gives instead.
    differences: dict = field(default_factory=dict)
    unknown: Reply = field(default_factory=lambda: Reply("Not found", status=404))


LATEST = '<noscript><meta http-equiv=refresh content="1; url=/home"></noscript>'
TABLE = {
    "plain": Row({"/": page("bees", "/a"), "/a": page("ants")}, "ants bees", "bees"),
    "redirect": Row(forward("") | {"/": redirect("/home")}, "ants bees", "bees"),
    "refresh": Row(forward('<meta http-equiv=refresh content="0; url=/home">'), "ants bees", "bees"),
    "header": Row(forward("", Refresh="0; url=/home"), "ants bees", "bees"),
    "script": Row(forward('<script>location.href = "/home"</script>'), "ants bees", "bees"),
    "noscript": Row(
        forward(LATEST + '<script>location.replace("/home" + location.hash)</script>'), "ants bees", "bees"
    ),
    "choice": Row(
        forward("<script>location = '/home'</script><a href=/w>Wasps</a>") | {"/w": page("wasps")},
        "ants bees wasps",
        "bees",
        # The scrape API follows only the links of documents.
        differences={"api crawl": "ants bees"},
    ),
    "slide": Row(
        forward('<meta http-equiv=refresh content="5; url=/home"><h1>About slides</h1>'),
        "ants bees slides",
        "slides",
        # These give what a browser ends up showing.
        differences=dict.fromkeys(["scrape", "api", "mcp"], "bees") | {"api crawl": "ants bees"},
    ),
    "bot check": Row(
        {"/": Reply("<title>Just a moment...</title><h1>About checks</h1><script>start()</script>")}, "", ""
    ),
    "firewall": Row(
        {"/": Reply("<title>Request Rejected</title><p>About rules. Your support ID is: 7301122334")}, "", ""
    ),
    "sign-on": Row(
        {"/": redirect("/sso?id=1"), "/sso?id=1": Reply("<h1>About you</h1><form><input name=user></form>")},
        "",
        "",
    ),
    "preview": Row(
        {"/": page("bees", "/a", head=NOINDEX), "/a": page("ants", head=NOINDEX)}, "ants bees", "bees"
    ),
    "deep preview": Row(
        {
            "/": page("wasps", head=NOINDEX),
            "/start": page("bees", "/a", head=NOINDEX),
            "/a": page("ants", head=NOINDEX),
        },
        "ants bees wasps",
        "bees",
        seed="/start",
    ),
    "old manual": Row(
        {
            "/": page("wasps", "/edit"),
            "/edit": page("edits", head=NOINDEX),
            "/v1/": page("bees", "/v1/a", head=NOINDEX),
            "/v1/a": page("ants", head=NOINDEX),
        },
        "ants bees wasps",
        "bees",
        seed="/v1/",
    ),
    "catch-all": Row(
        {"/": page("bees", "/a", "/gone/1", "/gone/2"), "/a": page("ants")},
        "ants bees nothing",
        "bees",
        unknown=Reply("<h1>About nothing</h1><p>There is no such page. <a href=help/>Help</a>"),
    ),
}


class TableSite(Site):
    def __init__(self, lab, row):
        super().__init__(lab, row.pages)
        self.row, self.seed = row, self.url + row.seed

    def respond(self, request):
        reply = super().respond(request)
        return reply if request.path in (*self.pages, "/robots.txt") else self.row.unknown


def topics(*texts):
    return " ".join(sorted({topic for text in texts for topic in re.findall(r"About (\w+)", text or "")}))


def of_rows(rows):
    return topics(*(row.get("text") for row in rows if "error" not in row))


def command(lab, *arguments):
    done = lab.mocra(*arguments, check=False)
    assert done.returncode in (0, 1, 3), done.stderr
    return done.stdout


def expect(entry, found, is_crawl):
    wanted = {
        name: row.differences.get(entry, row.topics if is_crawl else row.first) for name, row in TABLE.items()
    }
    assert found == wanted, {name: found[name] for name in found if found[name] != wanted[name]}


@pytest.fixture
def sites(lab):
    return {name: TableSite(lab, row) for name, row in TABLE.items()}


def test_a_crawl_and_its_replay(lab, sites):
    crawled, replayed, content = {}, {}, ("--content", "text", "--whole-page")
    for name, site in sites.items():
        rows, archive = lab.directory / f"{name}.jsonl", lab.directory / f"{name}.warc"
        command(lab, "crawl", site.seed, *FAST, *content, "--no-state", "-o", rows, "-o", archive)
        crawled[name] = of_rows(read_items(rows))
        replay = command(lab, "replay", "--warc", archive, *content)
        replayed[name] = of_rows(map(json.loads, replay.splitlines()))
    expect("crawl", crawled, is_crawl=True)
    expect("replay", replayed, is_crawl=True)


@pytest.mark.parametrize("entry", ["list", "module"])
def test_lists(lab, sites, entry):
    seeds = {site.seed: name for name, site in sites.items()}
    (lab.directory / "list").write_text("\n".join(seeds))
    (lab.directory / "pages.toml").write_text(MODULE.format(json.dumps(list(seeds))))
    listed = ("--from", "list", "--list", "--content", "text", "--whole-page")
    done = run(
        lab, "crawl", *(listed if entry == "list" else ("--module", "pages.toml")), *FAST, "--no-state"
    )
    rows = map(json.loads, done.stdout.splitlines())
    expect(entry, {seeds[row["input"]]: of_rows([row]) for row in rows}, is_crawl=False)


@pytest.mark.parametrize(("entry", "name"), [("api", "serve"), ("mcp", "mcp")])
def test_single_pages_through_servers(lab, sites, entry, name):
    with server(lab, name, ["--allow-private"]) as call:
        found = {key: str(call({"url": site.seed, "onlyMainContent": False})) for key, site in sites.items()}
    expect(entry, {key: topics(text) for key, text in found.items()}, is_crawl=False)


def test_the_scrape_command(lab, sites):
    flags = ("--allow-private", "--whole-page")
    found = {name: topics(command(lab, "scrape", site.seed, *flags)) for name, site in sites.items()}
    expect("scrape", found, is_crawl=False)


def test_the_scrape_apis_crawl(lab, sites):
    node = start_node(lab)
    options = {"crawlEntireDomain": True, "sitemap": "skip", "scrapeOptions": {"onlyMainContent": False}}
    jobs = {name: node.post("/v2/crawl", {"url": site.seed, **options})["id"] for name, site in sites.items()}
    found = {name: finished(node, f"/v2/crawl/{job}")["data"] for name, job in jobs.items()}
    texts = {name: topics(*(each.get("markdown") for each in data)) for name, data in found.items()}
    expect("api crawl", texts, is_crawl=True)


def test_a_link_check_follows_the_same_forwards(lab, sites):
    for name in "redirect", "refresh", "header", "script", "noscript":
        site = sites[name]
        site.pages = site.pages | {
            "/links": page("links", "/#top-of-bees"),
            "/home": Reply("<p id=top-of-bees>"),
        }
        run(lab, "crawl", site.url + "/links", "--check-links", *FAST, "--no-state")
        del site.pages["/home"]
        run(lab, "crawl", site.url + "/links", "--check-links", *FAST, "--no-state", code=3)


@pytest.mark.variants
@pytest.mark.parametrize("request_count", [2, 3, 4, 5, 6])
def test_a_crawl_that_is_killed_and_resumed(lab, sites, request_count):
    found = {}
    for name, site in sites.items():
        rows = lab.directory / f"{name}.jsonl"
        flags = (*FAST, "--content", "text", "--whole-page", "--state", name, "-o", rows)
        process = start(lab, "crawl", site.seed, *flags)
        site.observers.append(lambda _, p=process, s=site: len(s.requests) + 1 == request_count and p.kill())
        process.wait(60)
        command(lab, "crawl", "--resume", lab.directory / name)
        found[name] = of_rows(read_items(rows))
    expect("resume", found, is_crawl=True)
