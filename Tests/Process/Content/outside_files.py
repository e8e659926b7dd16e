"""A site crawl's files on other hosts: its own redirects to storage, share links and strangers."""

import json

import pytest
from Content.content import pdf
from Content.sites import FAST, Lab, Reply, Site, crawl, files_in, links, redirect, run, warnings

PDF = Reply(pdf("Text"), "application/pdf")
SAVE = ("--save=out", "--save-type=pdf")
IMPATIENT = ("--patience=1s", "--set=crawler.request_max_retries=0")


@pytest.mark.parametrize(
    "flags",
    [
        ["--save-type=pdf"],
        ["--save-type=pdf", "--no-state"],
        ["--save-type=pdf", "--check-links"],
        ["--save-match=/download/"],
        [],
    ],
    ids=["type", "in-memory", "link-check", "pattern", "all"],
)
def test_a_sites_download_redirects_are_followed_to_storage(lab: Lab, flags: list[str]) -> None:
    cdn = Site(lab, {"/file/2/": PDF}, "127.0.0.3")
    store = Site(lab, {"/key1": PDF, "/hop": redirect(cdn.url + "/file/2/")}, "127.0.0.2")
    downloads = {"/download/1": redirect(store.url + "/key1"), "/download/2": redirect(store.url + "/hop")}
    crawl(lab, Site(lab, downloads | {"/": links(*downloads)}), "--save=out", "--strict", *flags)
    assert files_in(lab.directory / "out") == {f"{store.folder}/key1.pdf", f"{cdn.folder}/file/2/index.pdf"}


def test_a_links_extension_counts_for_a_target_without_one(lab: Lab) -> None:
    store = Site(lab, {"/key": Reply("a,b\n1,2\n", "application/octet-stream")}, "127.0.0.2")
    site = Site(lab, {"/": links("/data.csv"), "/data.csv": redirect(store.url + "/key")})
    crawl(lab, site, "--save=out", "--save-type=csv")
    assert files_in(lab.directory / "out") == {f"{store.folder}/key"}


def test_a_seed_may_redirect_to_its_file_but_not_to_a_page(lab: Lab) -> None:
    other = Site(lab, {"/key": PDF, "/page": links("/key")}, "127.0.0.2")
    site = Site(lab, {"/file": redirect(other.url + "/key"), "/moved": redirect(other.url + "/page")})
    assert "use that URL as the seed" in run(lab, "crawl", site.url + "/moved", *FAST, *SAVE, code=1).stderr
    assert not files_in(lab.directory / "out")
    run(lab, "crawl", site.url + "/file", *FAST, *SAVE)
    assert files_in(lab.directory / "out") == {f"{other.folder}/key.pdf"}


def test_a_redirect_that_leads_to_no_wanted_file_stays_out_of_scope(lab: Lab) -> None:
    pages = {"/shop": links("/b.pdf"), "/b.pdf": PDF, "/photo": Reply(b"GIF89a" + bytes(20), "image/gif")}
    other = Site(lab, pages, "127.0.0.2")
    targets = ["/shop", "/photo", "/", "/blog/", "/a.html", "/a.zip", "/login?next=1"]
    moves = {f"/go/{number}": redirect(other.url + path) for number, path in enumerate(targets)}
    moves["/out?to=127.0.0.2"] = redirect(other.url + "/cited")
    site = Site(lab, moves | {"/": links("/a.pdf", *moves), "/a.pdf": PDF})
    items, _ = crawl(lab, site, *SAVE, "--strict")
    assert set(other.paths) == {"/robots.txt", "/shop", "/photo"}
    assert set(items) == {"/", "/a.pdf", *moves}
    other.requests.clear()
    crawl(lab, site, *SAVE, "--no-offsite-files", "--fresh")
    assert not other.paths


def test_a_share_link_is_no_file(lab: Lab) -> None:
    other = Site(lab, {"/get?in=reports": PDF, "/reports/1?from=http://a.test/": PDF}, "127.0.0.2")
    shares = "/share?u=http://a.test/reports/1", "/tweet?url=https%3A%2F%2Fa.test%2Freports%2F1"
    site = Site(lab, {"/": links(*(other.url + path for path in [*shares, *other.pages]))})
    crawl(lab, site, *SAVE, "--save-match=reports", "--strict")
    assert set(other.paths) == {"/robots.txt", *other.pages}


@pytest.mark.parametrize("status", [429, 503])
def test_a_stranger_that_refuses_a_file_gives_an_error_row_and_no_dead_letter(lab: Lab, status: int) -> None:
    other = Site(lab, {"/paper.pdf": Reply(status=status)}, "127.0.0.2")
    site = Site(lab, {"/": links("/a.pdf", other.url + "/paper.pdf"), "/a.pdf": PDF})
    items, summary = crawl(lab, site, *SAVE, *IMPATIENT, "--state=state")
    assert items[other.url + "/paper.pdf"]["error"] == f"http_{status}"
    assert warnings(summary)["file_failed"] == 1
    other.pages["/paper.pdf"] = PDF
    run(lab, "crawl", "--resume=state", "--retry-failed")
    assert f"{other.folder}/paper.pdf" in files_in(lab.directory / "out")


def test_a_stranger_that_forbids_all_its_files_gives_no_dead_letter(lab: Lab) -> None:
    other = Site(lab, {f"/{number}/paper.pdf": Reply(status=403) for number in range(12)}, "127.0.0.2")
    site = Site(lab, {"/": links("/a.pdf", *(other.url + path for path in other.pages)), "/a.pdf": PDF})
    items, _ = crawl(lab, site, *SAVE, *IMPATIENT)
    assert len(items) == 14


def test_the_sites_own_file_is_a_dead_letter_wherever_it_is_stored(lab: Lab) -> None:
    store = Site(lab, {"/key": Reply(status=429)}, "127.0.0.2")
    site = Site(lab, {"/": links("/a.pdf", "/b.pdf"), "/a.pdf": PDF, "/b.pdf": redirect(store.url + "/key")})
    done = run(lab, "crawl", site.url, *FAST, *SAVE, *IMPATIENT, "-o=items.jsonl", "--json", code=3)
    assert json.loads(done.stdout)["ledger"]["dead"] == 1
