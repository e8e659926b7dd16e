"""Dropped parameters, pages beyond the scope, pattern files, refusals by sites, and link checks."""

import json
import os
import threading
from pathlib import Path

import pytest
from Content.sites import FAST, Lab, Reply, Site, crawl, links, redirect, run, warnings


def replace(path: Path, text: str) -> None:
    path.with_suffix(".new").write_text(text)
    os.replace(path.with_suffix(".new"), path)


def test_links_lose_the_named_parameters_but_seeds_redirects_and_assets_do_not(lab: Lab) -> None:
    home = links("/a?sort=1&id=2", "/a?id=2&utm_x=1", "/moved?sort=2")
    pages = {"/": home, "/moved": redirect("/b?sort=3"), "/?sort=4": Reply('<img src="/i.png?sort=5">')}
    site = Site(lab, pages)
    items, _ = crawl(lab, site, site.url + "/?sort=4", "--assets", "--drop-param", "sort,utm_*")
    assert set(items) == {"/", "/?sort=4", "/a?id=2", "/moved", "/b?sort=3", "/i.png?sort=5"}
    assert set(crawl(lab, site, "--drop-param", "*")[0]) == {"/", "/a", "/moved", "/b?sort=3"}


@pytest.mark.parametrize("storage", ["--fresh", "--no-state"])
def test_one_hop_fetches_linked_pages_without_credentials_and_goes_no_further(lab: Lab, storage: str) -> None:
    site, other = Site(lab, {}), Site(lab, {}, "127.0.0.2")
    other.pages |= {"/moved": redirect("/page"), "/page": links("/further", site.url + "/docs/back")}
    site.pages["/"] = links(other.url + "/moved", other.url + "/excluded", "/docs/in", "/not-included")
    site.pages["/docs/in"] = links(other.url + "/too-deep")
    received = []
    other.observers.append(lambda request: received.extend(request.headers.values()))
    (lab.directory / "cookies.txt").write_text("127.0.0.2\tFALSE\t/\tFALSE\t0\tname\tSECRET\n")
    flags = ("--header", "Authorization: SECRET", "--cookie-file", "cookies.txt", "--depth", "1")
    items, _ = crawl(lab, site, "--one-hop", "--include", "/docs/", "--exclude", "excluded", storage, *flags)
    assert set(items) == {"/", "/docs/in", other.url + "/moved", other.url + "/page"}
    assert not [value for value in received if "SECRET" in value]
    other.pages["/page"] = Reply('<img src="/image.png"><a href="/further">link</a>')
    assert other.url + "/image.png" in crawl(lab, site, "--one-hop", "--assets", storage, *flags)[0]
    assert not [value for value in received if "SECRET" in value]
    assert other.url + "/further" not in crawl(lab, site, "--one-hop", storage)[0]
    assert "/docs/back" not in site.paths


def test_pattern_files_select_links_and_bad_ones_are_refused_by_line(lab: Lab) -> None:
    site = Site(lab, {"/": links("/docs/a", "/docs/old", "/blog/a", "/shop")})
    (lab.directory / "in.txt").write_text("\ufeff# Sections\r\n/docs/\r\n\r\n")
    (lab.directory / "out.txt").write_text("/old$  # Outdated\n", "utf-16")
    flags = ("--include-from", "in.txt", "--exclude-from", "out.txt", "--include", "/blog/")
    assert set(crawl(lab, site, *flags)[0]) == {"/", "/docs/a", "/blog/a"}
    (lab.directory / "out.txt").write_text("fine\n(open\n")
    assert "out.txt, line 2" in run(lab, "crawl", site.url, *FAST, *flags, code=2).stderr


def test_a_changed_pattern_file_applies_to_queued_urls_and_brings_them_back(lab: Lab) -> None:
    patterns, applied = lab.directory / "out.txt", {"/a": threading.Event(), "/b": threading.Event()}
    site = Site(lab, {"/": links("/first", "/queued", "/last")})
    patterns.write_text("/a$\n/b$\n")

    def clock(request) -> Reply:
        """An endless site, whose links to /a and /b show when a change has been applied."""
        if request.path in applied:
            applied[request.path].set()
        number = request.path[1:]
        goes_on = number.isdigit() and not applied["/b"].is_set()
        return links("/a", "/b", f"/{int(number) + 1}") if goes_on else links()

    def change(request) -> None:
        changes = {"/first": ("/queued\n/b$\n", "/a"), "/last": ("# None\n", "/b")}
        if request.path in changes:
            replace(patterns, changes[request.path][0])
            applied[changes[request.path][1]].wait(120)

    site.observers.append(change)
    flags = ("--exclude-from", "out.txt", "--set", "frontier.trap_guard=false", "--loops", "1")
    crawl(lab, site, lab.serve(clock, "127.0.0.2").base_url + "/0", *flags)
    assert site.paths == ["/robots.txt", "/", "/first", "/last", "/queued"]


@pytest.mark.parametrize(("flag", "entry"), [("--block-list", "127.0.0.2"), ("--exclude-from", r"0\.0\.2")])
def test_an_emptied_list_lifts_nothing_at_a_resume_and_warns_at_a_start(lab, flag, entry):
    other, file = Site(lab, {}, "127.0.0.2"), lab.directory / "list.txt"
    site = Site(lab, {"/": links(other.url)})
    flags = (flag, "list.txt", "--allow-host", "127.0.0.2", "--state", "state")
    file.write_text(entry)
    crawl(lab, site, *flags)
    for blank in ("", " \n"):
        file.write_text(blank)
        assert "list.txt had entries" in run(lab, "crawl", "--resume", "state", code=2).stderr
    assert other.paths == []
    file.write_text("# None\n")
    run(lab, "crawl", "--resume", "state")
    # A link that a pattern refused is not kept.
    assert ("/" in other.paths) == (flag == "--block-list")

    file.write_text("")
    assert "list_empty" in warnings(crawl(lab, site, *flags, "--fresh")[1])
    run(lab, "crawl", "--resume", "state")


def test_noai_and_noimageai_count_against_training_only(lab: Lab) -> None:
    def tagged(value: str) -> Reply:
        return Reply(b"image", "image/png", headers={"X-Robots-Tag": value})

    reserved = {
        "/noai": tagged("NoAI"),
        "/image": tagged("max-snippet: 5, mocra: noimageai"),
        "/meta": Reply('<meta name="robots" content="index, noai">'),
    }
    free = {"/other": tagged("otherbot: noai"), "/prose": Reply("<p>What noai means")}
    site = Site(lab, {"/": links(*reserved, *free), **reserved, **free})
    items, summary = crawl(lab, site, "--purpose", "ai-train")
    assert set(items) == {"/", *free}
    assert warnings(summary)["usage_reserved"] == 3
    assert len(crawl(lab, site, "--purpose", "search")[0]) == 6


def test_a_link_check_asks_for_html_and_takes_the_statuses_to_accept(lab: Lab) -> None:
    home = Reply('<a href="/private"></a><a href="/down"></a><img src="/i.png">')
    pages = {"/private": Reply(status=403), "/down": Reply(status=502), "/i.png": Reply(b"x", "image/png")}
    site, accepts = Site(lab, {"/": home, **pages}), {}
    site.observers.append(lambda request: accepts.update({request.path: request.headers["Accept"]}))
    (lab.directory / "list.txt").write_text(site.url)
    check = ("crawl", *FAST, "--check-links", "--set", "crawler.request_max_retries=0", "--json", "--fresh")
    for seed in ([site.url], ["--list", "--from", "list.txt"]):
        report = json.loads(run(lab, *check, *seed, "--accept-status", "403", code=3).stdout)["links"]
        assert [each["url"] for each in report["broken"]] == [site.url + "/down"]
        html = {path for path, value in accepts.items() if value == "text/html,*/*;q=0.8"}
        assert html == {"/", "/private", "/down"}
    run(lab, *check, site.url, "--accept-status", "403,500-599", "--header", "Accept: mine")
    assert accepts["/private"] == "mine"
    crawl(lab, site, "--depth", "0")
    assert accepts["/"] == "*/*"
    assert "500-599" in run(lab, *check, site.url, "--accept-status", "5xx", code=2).stderr


def test_a_job_file_with_a_repeated_member_is_refused(lab: Lab) -> None:
    (lab.directory / "job.json").write_text('{"urls": "http://127.0.0.1:9/", "exclude": "a", "exclude": "b"}')
    assert '"exclude" occurs twice' in run(lab, "crawl", "--job", "job.json", code=2).stderr
