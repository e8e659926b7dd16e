"""`--list --changes`."""

import csv
import sqlite3

import pytest
from Commands.support import FAST, NO_RETRIES, Reply, read_items, redirect, run, sites, write
from Recrawl.passes import StaticSite, articles

FLAGS = (*FAST, *NO_RETRIES, "--list", "--changes", "--state=state", "-o", "rows.jsonl")


def changes(lab, site):
    rows = read_items(lab.directory / "rows.jsonl")
    return sorted((row["input"].removeprefix(site.url), row["change"]) for row in rows)


def watch(lab, site, paths, *flags):
    """Runs a pass. A path that does not start with a slash is an input as it is."""
    inputs = [site.url + path if path.startswith("/") else path for path in paths]
    table = "".join(f"{line},{each}\n" for line, each in enumerate(inputs))
    run(lab, "crawl", "--from", write(lab, "list.csv", "customer,url\n" + table), *FLAGS, *flags)
    return changes(lab, site)


def test_a_list_writes_the_rows_of_changed_inputs(lab):
    site = articles(lab, a="ants", b="bees", c="cats", d="dogs", e="eels")
    other = StaticSite(lab, {"/x": sites.article("oxen"), "/y": sites.article("yaks")}, "127.0.0.2")
    site.pages |= {"/to-a": redirect("/a"), "/away": redirect(other.url + "/x"), "/busy": Reply(status=500)}
    paths = ["/a", "/b", "/c", "/d", "/e", "/to-a", "/away", "/busy", "/missing", "n/a"]
    assert watch(lab, site, [*paths, "/a"]) == sorted((path, "new") for path in paths)
    assert watch(lab, site, paths[::-1], "-o", "rows.csv") == []
    site.pages |= {"/a": sites.article("apes"), "/c": Reply(status=500), "/busy": sites.article("bats")}
    site.pages["/away"] = redirect(other.url + "/y")
    del site.pages["/b"]
    site.requests.clear()
    paths.remove("/e")
    changed = [(path, "changed") for path in ("/a", "/to-a", "/away", "/busy")]
    assert watch(lab, site, [*paths, "/"], "-o", "rows.csv") == sorted(
        [*changed, ("/b", "removed"), ("/", "new")]
    )
    assert "/e" not in site.paths
    with open(lab.directory / "rows.csv") as file:
        assert {row["customer"] for row in csv.DictReader(file) if row["change"] == "new"} == {"9"}


@pytest.mark.variants
def test_a_retry_replaces_the_failure_of_the_same_pass(lab):
    site = articles(lab, a="ants")
    site.pages["/busy"] = Reply(status=503)
    watch(lab, site, ["/a", "/busy"], "--upsert", "-o", "rows.sqlite")
    site.pages["/busy"] = sites.article("bats")
    run(lab, "crawl", "--resume=state", "--retry-failed")
    assert changes(lab, site) == [("/a", "new"), ("/busy", "changed"), ("/busy", "new")]
    database = sqlite3.connect(lab.directory / "rows.sqlite")
    lab.callback(database.close)
    assert database.execute("SELECT json_extract(item, '$.status') FROM items").fetchall() == [(200,), (200,)]


@pytest.mark.variants
def test_limited_passes_take_the_inputs_in_turn(lab):
    site = articles(lab, a="ants", b="bees", c="cats", d="dogs")
    name = write(lab, "list.txt", "".join(f"{site.url}/{path}\n" for path in "abcd"))
    for _ in range(2):
        run(lab, "crawl", "--from", name, *FLAGS, "--robots=ignore", "--max-pages=2", code=4)
    assert sorted(site.paths) == ["/a", "/b", "/c", "/d"]
