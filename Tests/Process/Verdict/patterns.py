"""A URL pattern does what its author meant, is refused at once, or is named at the end."""

import json

import pytest
from Content.sites import FAST, Reply, Site, crawl, links, run, warnings

PAGES = ["/de/one", "/shop/a/list", "/shop/a/facts", "/shop/b/list?page=2"]


def shop(lab):
    return Site(lab, {path: links() for path in PAGES} | {"/": links(*PAGES)})


def named(summary):
    return [one["subject"] for one in summary["warnings"] if one["code"] == "pattern_unmatched"]


@pytest.mark.parametrize(
    ("flag", "pattern", "advice"),
    [
        ("--exclude", "^/de/", "^https?://[^/]+/de/"),
        ("--include", r"^example\.org/de/", r"^https?://example\.org/de/"),
        ("--exclude", "/shop/**", "--exclude-glob"),
        ("--include", "/(de", "at character 5: missing closing parenthesis"),
        ("--include-glob", "^/de/", "regular expression"),
        ("--set", "frontier.exclude=/(de", "missing closing parenthesis"),
    ],
)
def test_a_pattern_that_cannot_work_is_refused_before_any_request(lab, flag, pattern, advice):
    site = shop(lab)
    assert advice in run(lab, "crawl", site.url, *FAST, flag, pattern, code=2).stderr
    assert not site.paths


def test_wildcards_choose_pages_and_survive_a_resume(lab):
    flags = ("--include-glob", "/shop/**", "--exclude-glob", "/shop/*/list", "--state", "state")
    site = shop(lab)
    crawl(lab, site, *flags, "--max-pages", "1", code=4)
    run(lab, "crawl", "--resume", "state", "--max-pages", "-", "--strict")
    assert set(site.paths) == {"/robots.txt", "/", "/shop/a/facts"}


def test_a_pattern_of_a_job_file_only_warns_and_the_crawl_resumes_with_it(lab):
    site = shop(lab)
    job = json.loads(run(lab, "crawl", site.url, "--exclude", "/de/", "--print-job").stdout)
    (lab.directory / "job.json").write_text(json.dumps(job | {"exclude": ["^/de/"]}))
    run(lab, "crawl", "--job", "job.json", *FAST, "--state", "state", "--max-pages", "1", code=4)
    done = run(lab, "crawl", "--resume", "state", "--max-pages", "-", "--exclude", "^/de/")
    assert "pattern_unmatched" in done.stderr
    run(lab, "crawl", "--resume", "state", "--exclude", "^/fr/", code=2)


def test_each_include_without_a_match_is_named_but_not_one_that_another_covers(lab):
    flags = ("--include", "/shop/", "--include", "/shop/a/", "--include", "/dee/")
    assert named(crawl(lab, shop(lab), *flags)[1]) == ["/dee/"]


def test_an_exclude_without_a_match_is_a_note_unless_it_looks_mistaken(lab):
    flags = ("--exclude", "/nowhere/", "--exclude", "/shop/*/list", "--exclude", "^(ftp|mailto):")
    _, summary = crawl(lab, shop(lab), *flags)
    assert named(summary) == ["/shop/*/list"] and "--exclude-glob" in summary["warnings"][0]["remedy"]
    assert [one["message"] for one in summary["notices"]] == ["no link was excluded by /nowhere/"]


@pytest.mark.parametrize(
    ("lines", "is_named"), [("-/de/\n-/list$\n", True), ("/nowhere/\n/de/\n^mailto:\n", False)]
)
def test_a_file_is_named_if_none_of_its_lines_matched(lab, lines, is_named):
    (lab.directory / "filter.txt").write_text(lines)
    _, summary = crawl(lab, shop(lab), "--exclude-from", "filter.txt")
    assert [name.endswith("filter.txt") for name in named(summary)] == [True] * is_named
    assert not summary["notices"]


def test_an_include_that_admits_only_files_warns_and_its_remedies_work(lab):
    pdf = Reply(b"%PDF-1.4", "application/pdf")
    site = Site(lab, {"/": links("/a.pdf", "/more"), "/more": links("/b.pdf"), "/a.pdf": pdf, "/b.pdf": pdf})
    assert "links_refused" in warnings(crawl(lab, site, "--save", "out", "--include", "pdf$")[1])
    crawl(lab, site, "--save", "out", "--include", "pdf$", "--depth", "1", "--strict")
    assert "/b.pdf" in crawl(lab, site, "--save", "out", "--save-match", "pdf$", "--strict")[0]
