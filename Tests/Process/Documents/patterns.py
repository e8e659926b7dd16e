"""`--documents` leaves out the patterns whose samples all refuse indexing and following."""

import json

import pytest
from Content.sites import FAST, Lab, Site, crawl, run, warnings
from Documents.wikis import ARTICLES, NAMES, REFUSAL, left_out, page, tools, wiki
from Jobs.support import Fleet

PATTERNS = {'"edit" /*?do&page', '"history" /*?do&page'}


@pytest.mark.parametrize(
    "flags",
    [["--no-state"], ["--fresh"], ["--depth=9"], ["--set=frontier.strategy=best"], ["--allow-host=*"]],
)
def test_closed_patterns_are_left_out_and_counted(lab: Lab, flags: list[str]) -> None:
    site = wiki(lab)
    items, summary = crawl(lab, site, "--documents", *flags)
    assert set(items) == ARTICLES | {"/"}
    assert set(left_out(summary)) == PATTERNS and set(warnings(summary)) == {"left_out"}
    assert sum(left_out(summary).values()) == 120 - len(tools(site)) >= 60


def test_why_explains_a_url_and_a_resume_fetches_the_rest(lab: Lab) -> None:
    site = wiki(lab)
    _, first = crawl(lab, site, "--documents", "--state", "state")
    skipped = min(set(site.pages) - set(site.paths))
    said = run(lab, "why", site.url + skipped, "--state", "state").stdout
    assert "--documents left out" in said and "/*?do&page" in said and "frontier.documents=false" in said
    before = len(tools(site))
    for flags in [], ["--profile", "none"]:
        again = run(lab, "crawl", "--resume", "state", "--json", *flags)
        assert left_out(json.loads(again.stdout)) == left_out(first) and len(tools(site)) == before
    rest = run(lab, "crawl", "--resume", "state", "--json", "--set", "frontier.documents=false")
    assert not left_out(json.loads(rest.stdout))
    assert len(tools(site)) == len(set(tools(site))) == 120


@pytest.mark.parametrize("flag", ["--no-state", "--fresh"])
def test_a_late_exception_opens_its_pattern(lab: Lab, flag: str) -> None:
    site = wiki(lab)
    real = {f"/tool?page={name}&do=history" for name in NAMES[45:]}
    site.pages |= {path: page(path) for path in real}
    items, summary = crawl(lab, site, "--documents", flag)
    assert set(items) >= real and set(left_out(summary)) == {'"edit" /*?do&page'}


def test_an_exception_outlasts_a_resume(lab: Lab) -> None:
    site = wiki(lab)
    for name in NAMES[1:4]:
        site.pages[f"/tool?page={name}&do=edit"] = page(f"A real page of {name}")
    crawl(lab, site, "--documents", "--state=state", "--max-pages=75", "--concurrency=1", code=4)
    run(lab, "crawl", "--resume", "state", "--max-pages", "999")
    assert sum("do=edit" in path for path in tools(site)) == 60 > sum("do=history" in p for p in tools(site))


@pytest.mark.parametrize("flag", ["--no-state", "--fresh"])
def test_noindex_pages_behind_nofollow_links_close_no_pattern(lab: Lab, flag: str) -> None:
    site = wiki(lab, tool_head="<meta name=robots content=noindex>")
    for path in ARTICLES:
        site.pages[path].body = str(site.pages[path].body).replace(
            '<a href="/tool', '<a rel=nofollow href="/tool'
        )
    for name in NAMES[45:]:
        head = "<meta name=robots content=noindex>"
        site.pages[f"/tool?page={name}&do=history"] = page(name, {f"/old/{name}": f"Old {name}"}, head)
        site.pages[f"/old/{name}"] = page(f"Old {name}")
    items, summary = crawl(lab, site, "--documents", flag)
    assert sum(path.startswith("/old/") for path in items) == 15
    assert not left_out(summary) and len(tools(site)) == 120


@pytest.mark.parametrize(("head", "patterns"), [(REFUSAL, PATTERNS), ("", set())])
def test_missing_pages_close_a_pattern_only_by_their_directives(
    lab: Lab, head: str, patterns: set[str]
) -> None:
    site = wiki(lab, tool_head=head)
    for path, reply in site.pages.items():
        reply.status = 404 if path.startswith("/tool") else 200
    assert set(left_out(crawl(lab, site, "--documents")[1])) == patterns


def test_left_out_urls_do_not_count_as_links_that_act(lab: Lab) -> None:
    site = wiki(lab)
    for path in ARTICLES:
        actions = "".join(f'<a href="/logout?all={n}">Log out</a>' for n in range(3))
        views = "".join(f'<a href="/?C={c};O={o};P={path[6:]}">Sort</a>' for c in "NM" for o in "AD")
        site.pages[path].body = (
            str(site.pages[path].body).replace("<title>", "<title>Index of /") + actions + views
        )
    found = warnings(crawl(lab, site, "--documents", "--cookie", "member=1")[1])
    assert set(found) == {"action_links", "left_out"}


def test_noindex_alone_closes_no_pattern(lab: Lab) -> None:
    site = wiki(lab, tool_head="<meta name=robots content=noindex>")
    assert not left_out(crawl(lab, site, "--documents")[1]) and len(tools(site)) == 120


def test_links_about_other_things_are_never_left_out(lab: Lab) -> None:
    pages = {"/": page("Start", {path: path[6:] for path in ARTICLES})}
    for number, path in enumerate(ARTICLES):
        pages[path] = page(path, {f"/offer?id={number}": "details"})
        pages[f"/offer?id={number}"] = page("Expired", head=REFUSAL)
    site = Site(lab, pages)
    assert not left_out(crawl(lab, site, "--documents")[1]) and set(site.paths) >= set(pages)


def test_seeds_and_sitemap_entries_are_never_left_out(lab: Lab) -> None:
    site = wiki(lab)
    seed, *listed = [f"/tool?page={name}&do=edit" for name in NAMES[40:]]
    entries = "".join(f"<url><loc>{site.url}{path.replace('&', '&amp;')}</loc></url>" for path in listed)
    site.pages["/sitemap.xml"] = page("")
    site.pages["/sitemap.xml"].body = f"<urlset>{entries}</urlset>"
    _, summary = crawl(lab, site, site.url + seed, "--documents", "--sitemap")
    assert set(site.paths) >= {seed, *listed} and left_out(summary)


def test_a_later_pass_knows_the_closed_patterns(lab: Lab) -> None:
    site = wiki(lab)
    crawl(lab, site, "--documents", "--changes")
    first = len(tools(site))
    site.requests.clear()
    _, summary = crawl(lab, site, "--documents", "--changes")
    assert set(site.paths) >= ARTICLES and len(tools(site)) < first and not summary["changes"]["removed"]


def test_it_is_refused_with_a_link_check_and_with_a_list(lab: Lab) -> None:
    site = wiki(lab)
    for flags in [site.url, "--check-links"], ["--list", "--from=-"]:
        said = run(lab, "crawl", *flags, *FAST, "--documents", code=2, input=site.url).stderr
        assert "--documents" in said
    assert not site.paths


@pytest.mark.parametrize("shards", [0, pytest.param(4, marks=[pytest.mark.slow, pytest.mark.cluster])])
def test_a_job_leaves_out_the_same_patterns(lab: Lab, shards: int) -> None:
    sites = [wiki(lab), wiki(lab, "127.0.0.2")]
    fleet = Fleet(lab, {"politeness": {"robots": "obey"}}, size=2 * bool(shards), shards=shards)
    done = fleet.submit(*(site.url for site in sites), "--documents", "--json")
    assert done.returncode == 0, done.stderr
    counts = left_out(json.loads(done.stdout))
    assert all(set(site.paths) >= ARTICLES for site in sites)
    assert set(counts) == PATTERNS and sum(counts.values()) == 240 - sum(len(tools(site)) for site in sites)
    refused = fleet.submit(sites[0].url, "--documents", "--profile", "/own.toml")
    assert refused.returncode == 2 and "--profile" in refused.stderr
