"""After a pass, the rows and the folder describe the site as it is."""

import shutil

import pytest
from Content.copies import alias
from Content.sites import Reply, Skip, article, files_in, links, wait_until
from Recrawl.passes import articles
from Recrawl.recrawls import Crawl, changes

NOINDEX = "<meta name=robots content=noindex>"
TOPICS = {letter: f"topic {letter}" for letter in "abcdefgh"}


def mirror(lab, site, *flags):
    crawl = Crawl(lab, site.url, "--changes", "--markdown-dir", lab.directory / "pages", *flags)
    crawl.arguments += ["--robots=obey"]
    crawl.run()
    return crawl, lab.directory / "pages" / site.folder


def test_a_page_that_turns_to_noindex_is_removed_until_it_returns(lab):
    site = articles(lab, **TOPICS)
    crawl, folder = mirror(lab, site)
    site.pages["/a"] = article("nothing", NOINDEX, '<a href="/new">More</a>')
    site.pages["/new"] = article("news")
    site.pages["/b"] = Reply(NOINDEX + "<p>Down for maintenance")
    assert changes(crawl.run()) == [("new", "/new"), ("removed", "/a")]
    assert "page_suspect" in crawl.warnings
    assert crawl.items[-1]["markdown_path"] == f"{site.folder}/a.md" and (folder / "a.md").exists()
    site.pages["/b"] = article(TOPICS["b"])
    assert crawl.run() == []
    site.pages["/a"] = article(TOPICS["a"])
    assert changes(crawl.run()) == [("new", "/a")]


def test_noindex_on_most_pages_removes_nothing_unconfirmed(lab):
    site = articles(lab, **TOPICS)
    crawl, folder = mirror(lab, site, "--documents")
    site.pages |= {f"/{name}": article(topic, NOINDEX) for name, topic in TOPICS.items()}
    assert crawl.run(code=None) == [] and "removals_withheld" in crawl.warnings
    assert len(files_in(folder)) == 9
    assert changes(crawl.run("--confirm-removals")) == [("removed", f"/{name}") for name in TOPICS]
    assert files_in(folder) == {"index.md"}


def test_the_files_of_removed_and_moved_pages_are_deleted(lab):
    site = articles(
        lab, **TOPICS, **{"old/deep/page": "depths"}, i="inns", j="jars", k="keys", m="maps", n="nets"
    )
    crawl, folder = mirror(lab, site, "--documents")
    (folder / "b.md").write_text((folder / "b.md").read_text() + "My own note.\n")
    (folder / "c.md").write_text((folder / "c.md").read_text().replace("\ntitle:", "\ntags: mine\ntitle:"))
    for path in ("/old/deep/page", "/b", "/c"):
        del site.pages[path]
    site.pages |= {"/d": Reply(status=301, headers={"Location": "/d2"}), "/d2": site.pages["/d"]}
    site.pages |= {
        "/e": alias(TOPICS["e"], "/e2", '<p>Moved <a href="/e2">here</a>'),
        "/e2": site.pages["/e"],
    }
    site.pages["/f"] = Reply(status=302, headers={"Location": "/g"})
    removed = [("removed", path) for path in ("/b", "/c", "/e", "/old/deep/page")]
    assert changes(crawl.run(code=None)) == [("changed", "/d"), ("new", "/d2"), ("new", "/e2"), *removed]
    assert all(item["markdown_path"] for item in crawl.items if item["change"] == "removed")
    assert files_in(folder) == {f"{name}.md" for name in ("index", "d2", "e2", *"abcfghijkmn")}
    assert not (folder / "old").exists()
    assert crawl.run(code=None) == []


def test_a_page_that_inherits_a_name_leaves_no_second_file(lab):
    site = articles(lab, **TOPICS)
    crawl, folder = mirror(lab, site, "--documents")
    site.pages |= {"/a.html": article("others"), "/": links(*site.pages, "/a.html")}
    crawl.run()
    del site.pages["/a"]
    crawl.run()
    site.pages["/a.html"] = article("other things")
    crawl.run()
    assert {name for name in files_in(folder) if name.startswith("a")} == {"a.md"}


def test_a_copy_takes_over_when_its_canonical_page_goes(lab):
    site = articles(lab, **TOPICS, old="")
    site.pages["/old"] = alias(TOPICS["a"], "/a")
    crawl, folder = mirror(lab, site, "--documents")
    assert crawl.run() == [] and crawl.summary["changes"]["not_modified"] == 9
    del site.pages["/a"]
    assert changes(crawl.run()) == [("new", "/old"), ("removed", "/a")]
    assert crawl.run() == [] and (folder / "old.md").exists()


def test_a_lost_folder_is_filled_again(lab):
    site = articles(lab, **TOPICS)
    crawl, folder = mirror(lab, site, "--documents")
    shutil.rmtree(folder)
    assert crawl.run() == [] and len(files_in(folder)) == 9
    assert crawl.run() == [] and crawl.summary["changes"]["not_modified"] == 9


@pytest.mark.parametrize("limit", [8, 9])
def test_known_documents_are_not_crowded_out_by_new_ones(lab, limit):
    site = articles(lab, **TOPICS)
    crawl, _ = mirror(lab, site, "--documents")
    more = {f"/more/{number}": article(f"more {number}") for number in range(30)}
    site.pages |= more | {f"/{name}": article(topic, more="<p>An edit.") for name, topic in TOPICS.items()}
    site.pages["/"] = links(*more)
    found = []
    for _ in range(4):
        found += changes(crawl.run(f"--max-pages={limit}", code=4))
    assert {path for kind, path in found if kind == "changed"} == {"/", *(f"/{name}" for name in TOPICS)}


def test_a_continuous_crawl_drops_copies_and_deletes_files(lab):
    site = articles(lab, **TOPICS, old="", own="")
    site.pages |= {"/old": alias(TOPICS["a"], "/a"), "/own": alias("its own", "/a")}
    folder = lab.directory / "pages" / site.folder
    crawl = Crawl(lab, site.url, "--revisit=1s..2s", "--documents", "--markdown-dir", folder.parent)
    crawl.arguments += ["--robots=obey"]
    crawl.start()
    wait_until("the page that is no copy", (folder / "own.md").exists)
    site.pages["/b"] = article("nothing", NOINDEX)
    wait_until("the removal", lambda: ("removed", "/b") in changes(crawl.items))
    assert files_in(folder) == {f"{name}.md" for name in ("index", "own", *"acdefgh")}


def test_a_folder_that_a_killed_run_emptied_is_removed_by_the_next(lab):
    site = articles(lab, **TOPICS, **{"old/deep/page": "depths"})
    folder = lab.directory / "pages" / site.folder
    crawl = Crawl(lab, site.url, "--revisit=1s..2s", "--documents", "--markdown-dir", folder.parent)
    crawl.arguments += ["--robots=obey"]
    process = crawl.start()
    wait_until("the file", (folder / "old/deep/page.md").exists)
    site.pages["/old/deep/page"] = article("nothing", NOINDEX)
    wait_until("the removal", lambda: ("removed", "/old/deep/page") in changes(crawl.items))
    process.kill()
    process.wait()
    assert (folder / "old").exists()
    crawl.run("--max-time=1s", flag="--resume", code=None)
    assert not (folder / "old").exists()
    assert [path.name for path in folder.parent.iterdir()] == [site.folder]


@pytest.mark.slow
@pytest.mark.upgrade
def test_a_removal_names_a_file_of_the_last_release(lab):
    if not (released := lab.options.released):
        raise Skip("it needs --released")
    site = articles(lab, **TOPICS)
    current, lab.binary = lab.binary, released
    crawl, folder = mirror(lab, site)
    lab.binary = current
    del site.pages["/a"]
    assert [item["markdown_path"] for item in crawl.run()] == [f"{site.folder}/a.md"]
    del site.pages["/b"]
    assert changes(crawl.run("--documents")) == [("removed", "/b")]
    assert not (folder / "b.md").exists()
