"""Pages that name another URL as canonical get a row only if they are no copy of it."""

import signal

import pytest
from Content.sites import (
    FAST,
    Reply,
    Site,
    article,
    crawl,
    files_in,
    links,
    read_items,
    run,
    start,
    wait_until,
)
from Jobs.support import Fleet, run_of


def alias(topic, target, more="<p>(Redirected from Old name)</p>"):
    return article(topic, f'<link rel=canonical href="{target}">', more)


def chain(lab, pages):
    """Each page links to the next, so that they are fetched in this order."""
    paths, site = list(pages), Site(lab, {})
    site.pages["/"] = links(paths[0])
    for path, following in zip(paths, [*paths[1:], "/"], strict=True):
        site.pages[path] = Reply(pages[path].body + f'<nav><a href="{following}">More</a></nav>')
    return site


@pytest.mark.parametrize("flags", ["--documents", "--drop-duplicates", "--documents --changes"])
def test_a_copy_is_dropped_in_either_order(lab, flags):
    pages = {"/old/ants": alias("ants", "/ants"), "/ants": article("ants")}
    pages |= {"/bees": article("bees"), "/old/bees": alias("bees", "/bees")}
    pages |= {"/cats.html": alias("cats", "/cats", ""), "/cats": alias("cats", "/cats#top", "")}
    site = chain(lab, pages)
    items, summary = crawl(lab, site, *flags.split(), "--markdown-dir=pages")
    assert set(items) == {"/", "/ants", "/bees", "/cats"}
    assert files_in(lab.directory / "pages" / site.folder) == {"index.md", "ants.md", "bees.md", "cats.md"}
    assert summary["skipped"]["dropped"] == 3
    assert len(site.paths) == len(set(site.paths))


@pytest.mark.parametrize("flags", ["--documents", "--documents --changes"])
def test_a_page_that_adds_something_is_written(lab, flags):
    additions = [
        "<p>Now 12 EUR</p>",
        "<p>Only $5</p>",
        "<p>Order as AB123</p>",
        "<p>Use the code SPRING</p>",
        "<pre>make install</pre>",
        "<img src=red.png>",
        "<p>" + "It is made of oak. " * 12,
        "<p>a<p>b<p>c<p>d",
    ]
    pages = {f"/ants/{n}?size=12&sku=AB123": alias("ants", "/ants", more) for n, more in enumerate(additions)}
    pages["/ants"] = article("ants")
    pages["/selected"] = Reply(alias("ants", "/ants").body + "<footer><b>Sold out</b></footer>")
    pages["/shorter"] = alias("bees", "/bees", "")
    pages["/bees"] = article("bees", more="<p>One more line.</p>")
    pages["/short"] = Reply("<title>App</title><p>Loading")
    pages["/short2"] = Reply("<title>App</title><link rel=canonical href=/short><p>Loading")
    pages |= {"/lost": alias("cats", "/missing"), "/away": alias("cows", "http://localhost:9/")}
    pages |= {
        "/hidden2": alias("dogs", "/hidden"),
        "/hidden": article("dogs", "<meta name=robots content=noindex>"),
    }
    pages |= {"/eels.html": alias("eels", "/missing"), "/eels": article("elks")}
    site = chain(lab, pages)
    items, _ = crawl(lab, site, *flags.split(), "--markdown-dir=pages", "--select=stock=css:b::text")
    assert set(items) == {"/", *pages} - {"/hidden"}
    for item in (items[path] for path in pages if not path.startswith(("/hidden", "/short"))):
        assert f'url: "{item["url"]}"' in (lab.directory / "pages" / item["markdown_path"]).read_text()


def test_pages_that_name_each_other_or_a_missing_page_keep_a_row(lab):
    pages = {"/a": alias("ants", "/b"), "/b": alias("ants", "/a")}
    pages |= {"/c": alias("cats", "/missing"), "/d": alias("cats", "/missing")}
    items, _ = crawl(lab, chain(lab, pages), "--drop-duplicates", "--content=text")
    assert sorted(item["title"] for path, item in items.items() if path != "/") == ["ants", "cats"]


def test_without_the_options_every_copy_is_written(lab):
    site = chain(lab, {"/ants": article("ants"), "/old": alias("ants", "/ants")})
    assert set(crawl(lab, site, "--content=text")[0]) == {"/", "/ants", "/old"}
    assert set(crawl(lab, site, "--documents", "--no-state")[0]) == {"/", "/ants"}


def test_a_limit_writes_the_rows_that_wait(lab):
    site = chain(lab, {"/old": alias("ants", "/ants"), "/ants": article("ants")})
    assert set(crawl(lab, site, "--documents", "--max-pages=2", code=4)[0]) == {"/", "/old"}


@pytest.mark.parametrize("ending", [signal.SIGKILL, signal.SIGINT])
def test_waiting_rows_outlast_the_process(lab, ending):
    pages = {"/old": alias("ants", "/ants"), "/own": alias("bees", "/ants"), "/gate": article("gates")}
    site = chain(lab, pages | {"/ants": article("ants")})
    flags = (*FAST, "--documents", "--state=state", "-o", "items.jsonl")
    process = start(lab, "crawl", site.url, *flags)
    site.observers.append(lambda request: request.path == "/gate" and process.send_signal(ending))
    wait_until("its end", lambda: process.poll() is not None)
    site.observers.clear()
    run(lab, "crawl", "--resume=state")
    paths = [item["url"].removeprefix(site.url) for item in read_items(lab.directory / "items.jsonl")]
    assert sorted(paths) == ["/", "/ants", "/gate", "/own"]


@pytest.mark.parametrize("shards", [0, pytest.param(4, marks=[pytest.mark.slow, pytest.mark.cluster])])
def test_a_job_drops_copies(lab, shards):
    pages = {"/early": alias("ants", "/ants"), "/ants": article("ants"), "/late": alias("ants", "/ants")}
    site = chain(lab, pages | {"/own": alias("bees", "/missing")})
    fleet = Fleet(lab, size=2 * bool(shards), shards=shards)
    done = fleet.submit(site.url, "--documents", "--json")
    assert done.returncode == 0, done.stderr
    paths = [row["url"].removeprefix(site.url) for row in fleet.rows(run_of(done))]
    # A shard holds no row back.
    assert sorted(paths) == ["/", "/ants", *["/early"] * bool(shards), "/own"]
