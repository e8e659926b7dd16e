"""Lists that are not UTF-8, and browsers' bookmarks."""

import gzip
import json

import pytest
from Commands.formats import LIST, rows
from Commands.support import FAST, Lab, Reply, Site, lines, run, write
from Jobs.support import Fleet, summary

CRAWL = (*FAST, "--robots=ignore")
MODULE = """
[[modules]]
name = "m"
start = [{ from = "a.csv"%s }]
[[modules.nodes]]
key = "page"
fields = { title = "css:title::text" }
"""


def shop(lab: Lab) -> tuple[Site, bytes]:
    """A site, and a table whose second URL is not ASCII."""
    site = Site(lab, {"/1": Reply("<title>one</title>"), "/caf%C3%A9": Reply("<title>two</title>")})
    return site, f"Name;Website\r\nBäcker;{site.url}/1\r\nLéon;{site.url}/café\r\n".encode("cp1252")


def test_other_cells_cost_no_row_and_one_message_names_the_option(lab: Lab) -> None:
    site, _ = shop(lab)
    url = site.url + "/1"
    files = {
        "a.csv": f"name,url\nBäcker,{url}\nLéon,{url}\n",
        "a.jsonl": f'{{"name": "Bäcker", "url": "{url}"}}\n{{"name": "Léon", "url": "{url}"}}\n',
    }
    for name, text in files.items():
        done = run(lab, "crawl", "--from", write(lab, name, text.encode("cp1252")), *LIST, "--strict")
        assert [row["status"] for row in lines(done.stdout)] == [200, 200]
        assert done.stderr.count("--encoding") == 1, done.stderr
        found = rows(lab, name, "--encoding=windows-1252")
        assert [row["input_columns"]["name"] for row in found] == ["Bäcker", "Léon"]


def test_an_unreadable_url_is_a_certain_loss_until_its_encoding_is_named(lab: Lab) -> None:
    site, table = shop(lab)
    write(lab, "a.csv", table)
    write(lab, "a.gz", gzip.compress(table))
    entries = f"<url><loc>{site.url}/1</loc></url><url><loc>{site.url}/café</loc></url>"
    write(lab, "a.xml", f"<urlset>{entries}</urlset>".encode("cp1252"))
    write(lab, "a.json", f'["{site.url}/1", "{site.url}/café"]'.encode("cp1252"))
    for flags in ["--from=a.csv"], ["--from=a.gz", "--list"], ["--from=a.xml"], ["--from=a.json"]:
        done = run(lab, "crawl", *flags, *CRAWL, "--no-state", code=3)
        assert "urls_unreadable" in done.stderr and site.paths == ["/1"], done.stderr
        done = run(lab, "crawl", *flags, *CRAWL, "--no-state", "--encoding=windows-1252")
        assert sorted(row["title"] for row in lines(done.stdout)) == ["one", "two"]
        site.requests.clear()


def test_the_loss_lasts_until_a_resume_reads_the_list_again(lab: Lab) -> None:
    site, table = shop(lab)
    name = write(lab, "a.csv", table)
    run(lab, "crawl", "--from", name, *CRAWL, "--state=state", code=3)
    run(lab, "crawl", "--resume=state", code=3)
    run(lab, "crawl", "--resume=state", "--from", name, "--encoding=latin1")
    assert site.paths == ["/1", "/caf%C3%A9"]


def test_modules_job_files_and_added_seeds_take_an_encoding(lab: Lab) -> None:
    site, table = shop(lab)
    write(lab, "a.csv", table)
    write(lab, "job.json", json.dumps({"version": 1, "from": ["a.csv"], "encoding": "cp1252"}))
    write(lab, "named.toml", MODULE % ', encoding = "cp1252"')
    for flag in "--job=job.json", "--module=named.toml":
        assert len(lines(run(lab, "crawl", flag, *CRAWL, "--no-state").stdout)) == 2
    run(lab, "crawl", "--module", write(lab, "plain.toml", MODULE % ""), *CRAWL, "--no-state", code=3)
    run(lab, "crawl", "--module=named.toml", "--from=a.csv", *CRAWL, "--no-state", code=3)
    run(lab, "crawl", site.url + "/1", *CRAWL, "--state=state")
    assert "urls_unreadable" in run(lab, "seed", "--from=a.csv", "--state=state", code=3).stderr
    run(lab, "seed", "--from=a.csv", "--encoding=cp1252", "--state=state")
    assert [row["title"] for row in lines(run(lab, "crawl", "--resume=state").stdout)] == ["two"]


@pytest.mark.parametrize("shards", [0, pytest.param(4, marks=pytest.mark.variants)])
def test_a_job_has_the_commands_result(lab: Lab, shards: int) -> None:
    site, table = shop(lab)
    fleet, name = Fleet(lab, size=2 if shards else 0, shards=shards), write(lab, "a.csv", table)
    for flags in [], ["--list"]:
        warnings = summary(fleet.submit("--from", name, *flags, "--json"), code=3)["warnings"]
        assert [each["count"] for each in warnings if each["code"] == "urls_unreadable"] == [1]
    summary(fleet.submit("--from", name, "--encoding=windows-1252", "--json"))
    assert site.paths.count("/caf%C3%A9") == 1


def test_a_named_encoding_is_applied_once_and_must_exist(lab: Lab) -> None:
    site, _ = shop(lab)
    url = site.url + "/café"
    sitemap = f'<?xml version="1.0" encoding="ISO-8859-1"?><urlset><url><loc>{url}</loc></url></urlset>'
    for data in sitemap.encode("latin-1"), url.encode("utf-8-sig"), url.encode("utf-16"):
        assert rows(lab, write(lab, "a", data), "--encoding=latin1")[0]["status"] == 200
    assert "unknown encoding ansi" in run(lab, "crawl", "--from=a", "--encoding=ansi", code=2).stderr
    assert "requires --from" in run(lab, "crawl", url, "--encoding=latin1", code=2).stderr


def test_exported_bookmarks_give_a_row_each(lab: Lab) -> None:
    site = Site(lab, {"/1?a=1&b=2": Reply("one"), "/2": Reply("two")})
    text = (
        "<!DOCTYPE NETSCAPE-Bookmark-file-1>\n<!-- Written by a browser. -->\n<TITLE>Saved</TITLE>\n<DL><p>\n"
        f'<DT><A HREF="{site.url}/1?a=1&amp;b=2" ICON="data:image/png;base64,{"A" * 99_000}">One</A>\n'
        f'<DT><H3>Folder</H3>\n<DL><p>\n<DT><A HREF="{site.url}/2" ICON_URI="{site.url}/icon">Two</A>\n'
        f'<DD>See {site.url}/note\n</DL><p>\n<DT><A HREF="javascript:void(0)">Script</A>\n</DL><p>\n'
    )
    found = rows(lab, write(lab, "bookmarks.html", text))
    assert [row.get("status") or row["error"] for row in found] == [200, 200, "invalid_url"]
    for content, is_cut in (text, False), (text[:-9], True):
        said = run(lab, "crawl", "--from", write(lab, "a.html", content), *CRAWL, "--no-state").stderr
        assert ("ends too early" in said) == is_cut, said
    assert set(site.paths) == set(site.pages)
