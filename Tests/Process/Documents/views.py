"""Without a profile, `--documents` leaves out what views recombine, and URLs that only return to a page."""

import json
from urllib.parse import quote

import pytest
from Content.sites import FAST, Lab, Reply, Site, crawl, read_items, redirect, run
from Documents.shops import document, plain_pages, prose, shop
from Documents.wikis import left_out
from Jobs.support import Fleet, run_of

TOPICS = {f"/topic/{n}": prose(n, 2) for n in range(40)}


@pytest.mark.parametrize("flag", ["--no-state", "--fresh", "--changes"])
def test_combinations_of_filters_are_left_out(lab: Lab, flag: str) -> None:
    site = shop(lab)
    items, summary = crawl(lab, site, "--documents", flag)
    assert set(items) == plain_pages(site)
    missed = left_out(summary)["links of views /*?"]
    assert missed >= 20 and len(set(site.pages) - set(site.paths)) >= missed
    assert f"left out {missed} URLs" in summary["notices"][0]["message"]


def test_the_summary_says_so_if_nothing_was_left_out(lab: Lab) -> None:
    site = Site(lab, {"/": document("Start", prose(0))})
    assert "left out 0 URLs" in run(lab, "crawl", site.url, *FAST, "--documents", "--no-state").stderr
    assert "left out" not in run(lab, "crawl", site.url, *FAST, "--no-state").stderr


def test_why_explains_a_combination_and_a_resume_fetches_it(lab: Lab) -> None:
    site = shop(lab)
    crawl(lab, site, "--documents", "--state=state")
    pairs = min(path for path in set(site.pages) - set(site.paths) if path.count("&") == 1)
    assert "only views link to" in run(lab, "why", site.url + pairs, "--state=state").stdout
    run(lab, "crawl", "--resume=state", "--set=frontier.documents=false")
    assert set(site.paths) >= set(site.pages)


def test_a_resumed_crawl_knows_what_it_knew(lab: Lab) -> None:
    site = shop(lab)
    crawl(lab, site, "--documents", "--state=state", "--max-pages=32", code=4)
    summary = json.loads(run(lab, "crawl", "--resume=state", "--max-pages=999", "--json").stdout)
    paths = [item["url"].removeprefix(site.url) for item in read_items(lab.directory / "items.jsonl")]
    assert sorted(paths) == sorted(plain_pages(site)) and sum(left_out(summary).values()) >= 20


def test_limited_passes_leave_out_what_they_carry_over(lab: Lab) -> None:
    site = shop(lab)
    crawl(lab, site, "--documents", "--changes", "--max-pages=41", code=4)
    crawl(lab, site, "--documents", "--changes", "--max-pages=400")
    assert len(set(site.pages) - set(site.paths)) >= 20


def test_an_unchanged_site_gives_no_changes_and_no_further_views(lab: Lab) -> None:
    site = shop(lab)
    crawl(lab, site, "--documents", "--changes")
    first = set(site.paths)
    for _ in range(2):
        assert crawl(lab, site, "--documents", "--changes")[0] == {}
    assert set(site.paths) == first


@pytest.mark.parametrize("shards", [0, pytest.param(4, marks=[pytest.mark.slow, pytest.mark.cluster])])
def test_a_job_applies_the_same_rules(lab: Lab, shards: int) -> None:
    site = shop(lab)
    fleet = Fleet(lab, size=2 * bool(shards), shards=shards)
    done = fleet.submit(site.url, "--documents", "--json")
    assert done.returncode == 0, done.stderr
    assert {row["url"].removeprefix(site.url) for row in fleet.rows(run_of(done))} == plain_pages(site)
    assert sum(left_out(json.loads(done.stdout)).values()) >= 20


# The next three sites are designed against the rules: only views lead to their documents.


@pytest.mark.parametrize(("flag", "words"), [("--no-state", 60), ("--fresh", 60), ("--fresh", 2)])
def test_documents_at_recombined_urls_open_their_group(lab: Lab, flag: str, words: int) -> None:
    """Each edition of each manual has the same table of contents, and chapters of its own."""
    manuals, editions = ["pump", "valve", "kiln", "loom"], ["old", "stable", "preview"]
    chapters = ["install", "use", "repair", "store"]
    pages = {"/": document("Manuals", prose(0), {f"/{name}/": name for name in manuals})}
    for manual in manuals:
        pages[f"/{manual}/"] = document(manual, "Editions", {f"/{manual}/{e}/": e for e in editions})
        for edition in editions:
            own = {f"/{manual}/{edition}/{chapter}": chapter for chapter in chapters}
            pages[f"/{manual}/{edition}/"] = document("Contents", "Chapters", own)
            pages |= {url: document("Manual", f"<p>{prose(1)}<p>{prose(url, words)}") for url in own}
    items, summary = crawl(lab, Site(lab, pages), "--documents", flag)
    assert set(items) >= {path for path in pages if not path.endswith("/")} and not left_out(summary)


def test_the_days_of_a_later_year_are_new(lab: Lab) -> None:
    """A diary's calendars all look alike, and one day of its last year has an entry."""
    months = [f"/{year}/{month}/" for year in (2021, 2022, 2023) for month in (1, 2)]
    pages = {"/": document("Diary", prose(0), dict.fromkeys(months, "month"))}
    for month in months:
        days = {f"{month}{day}": str(day) for day in range(1, 11)}
        pages[month] = document("Diary", "Choose a day", days)
        pages |= {day: document("Diary", "No entry") for day in days}
    pages["/2023/2/3"] = document("Diary", prose(1))
    assert "/2023/2/3" in crawl(lab, Site(lab, pages), "--documents")[0]


def test_a_view_leads_to_its_next_page_and_to_what_a_document_cites(lab: Lab) -> None:
    """The old entries are only on the third page of one order. One combination is a document."""
    site = shop(lab)
    for department in "tools", "parts":
        first = f"/{department}?order=name"
        chain = [first, f"{first}&seite=2", f"{first}&seite=3", f"/old/{department}"]
        body = str(site.pages[first].body)
        for path, following in zip(chain, chain[1:], strict=False):
            site.pages[path] = document(department, "", {following: "Weiter"})
            site.pages[path].body = body.replace("<nav>", f'<nav><a href="{following}">Weiter</a>')
        site.pages[chain[-1]] = document("Old", prose(department), {"/parts?colour=red&size=small": "red"})
    site.pages["/parts?colour=red&size=small"] = document("A guide to small red parts", prose(1))
    items, _ = crawl(lab, site, "--documents")
    assert set(items) >= {"/old/tools", "/old/parts", "/parts?colour=red&size=small"}


def forum(lab: Lab, form: str, text: str = "<h1>Login</h1><p>Members can reply.") -> Site:
    """Each page links to `form` with its own URL, and so does the form."""

    def menu(path: str) -> dict[str, str]:
        return {f"{form}?next={quote(path)}": "Login"}

    pages = {"/": document("Forum", prose(0), TOPICS | menu("/"))}
    pages |= {path: document(name, prose(path), menu(path)) for path, name in TOPICS.items()}
    for path in list(pages):
        for _ in range(6):
            path = next(iter(menu(path)))
            pages[path] = document("Login", text, menu(path))
    return Site(lab, pages)


@pytest.mark.parametrize("flag", ["--no-state", "--changes"])
def test_urls_that_differ_in_a_return_address_are_one(lab: Lab, flag: str) -> None:
    site = forum(lab, "/enter")
    items, summary = crawl(lab, site, "--documents", "--strict", "--concurrency=1", flag)
    assert set(items) == {"/", *TOPICS, "/enter?next=/"}
    assert sum(path.startswith("/enter") for path in site.paths) <= 12
    assert left_out(summary)["return addresses /*?next"] >= 30


def test_a_login_behind_a_redirect_is_no_new_page_of_the_next_pass(lab: Lab) -> None:
    form = Reply("<title>Log in</title><form method=post><input name=user><input type=password name=key>")
    pages = {"/staff/": redirect("/login/?next=/staff/"), "/login/?next=/staff/": form}
    site = Site(lab, pages | {"/": document("Home", prose(0), {"/staff/": "Staff"})})
    assert set(crawl(lab, site, "--documents", "--changes")[0]) == {"/"}
    assert crawl(lab, site, "--documents", "--changes")[0] == {}


def test_pages_about_the_linking_page_are_all_fetched(lab: Lab) -> None:
    """The first comments are all missing, so only a sample can show that the others differ."""
    site = forum(lab, "/comments", "<h1>Comments</h1><p>None so far.")
    real = {f"/comments?next={path}" for path in list(TOPICS)[20:]}
    site.pages |= {path: document("Comments", prose(path)) for path in real}
    assert set(crawl(lab, site, "--documents", "--concurrency=1")[0]) >= real


def test_the_targets_of_redirects_have_return_addresses_too(lab: Lab) -> None:
    pages = {"/": document("Forum", prose(0), {f"{path}/reply": "Reply" for path in TOPICS})}
    for path in TOPICS:
        pages[f"{path}/reply"] = redirect(f"/closed?from={path}/reply")
        pages[f"/closed?from={path}/reply"] = document("Closed", f"<h1>Closed</h1><p>{prose(1)}")
    site = Site(lab, pages)
    items, summary = crawl(lab, site, "--documents", "--changes", "--concurrency=1")
    assert not any(path.startswith("/topic") for path in items)
    assert left_out(summary)["return addresses /*?from"] >= 20
    site.requests.clear()
    assert crawl(lab, site, "--documents", "--changes")[0] == {}
    assert sum(path.startswith("/topic") for path in site.paths) <= 2
