"""What a run says about its user's rules, and whether each warning's remedy works."""

import json

import pytest
from Content.sites import FAST, Reply, Site, crawl, files_in, links, read_items, run, start, warnings
from Jobs import support as jobs
from serving import Gate

STATE = ("--state", "state")
PDF = Reply(b"%PDF-1.4 report", "application/pdf")
PNG = Reply(b"\x89PNG\r\n\x1a\n", "image/png")


def manual(lab, host="127.0.0.1"):
    pages = {
        "/": links("/docs/a", "/docs/b", "/blog/c?utm=1"),
        "/docs/a": links("/files/a.pdf", "/blog/c"),
        "/docs/b": links("/files/b.pdf"),
        "/files/a.pdf": PDF,
        "/files/b.pdf": PDF,
        "/blog/c": links(),
        "/blog/c?utm=1": links(),
    }
    return Site(lab, pages, host)


def counts(summary):
    return {(one["kind"], one["rule"]): (one["matched"], one["refused"]) for one in summary["rules"]}


@pytest.mark.parametrize(
    ("flags", "codes", "remedy", "path"),
    [
        ("--include /manual/", {"include_unmatched"}, "--include /docs/", "/docs/a"),
        ("--exclude /[a-z]+/", {"links_refused"}, "--exclude /blog/", "/docs/a"),
        ("--exclude /[a-z]+/", {"links_refused"}, "--exclude /[a-z]+/ --depth 0", "/"),
        ("--save out --save-type zip", {"no_files_saved"}, "--save out --save-type pdf", "/files/a.pdf"),
        (
            "--include /docs/ --save out --save-type pdf",
            {"no_files_saved"},
            "--include /docs/ --include /files/ --save out --save-type pdf",
            "/files/a.pdf",
        ),
    ],
)
def test_a_rule_that_defeats_the_job_warns_and_its_remedy_works(lab, flags, codes, remedy, path):
    site = manual(lab)
    _, summary = crawl(lab, site, *flags.split(), code=0 if codes == {"links_refused"} else 3)
    assert warnings(summary).keys() == codes
    crawl(lab, site, *flags.split(), "--fresh", "--strict", code=3)
    items, summary = crawl(lab, site, *remedy.split(), "--fresh", "--strict")
    assert path in items and not summary["warnings"]


@pytest.mark.parametrize(
    "flags",
    ["", "--exclude /nowhere/", "--include /docs/ --include /blog/", "--depth 1", "--drop-param *"],
)
def test_ordinary_rules_pass_the_strict_check(lab, flags):
    _, summary = crawl(lab, manual(lab), *flags.split(), "--strict")
    assert not summary["warnings"]


@pytest.mark.parametrize(("pattern", "expected"), [("/b/", {}), ("/none/", {"include_unmatched": 4})])
def test_a_later_include_pattern_is_judged_by_the_queued_urls(lab, pattern, expected):
    pages = {path: links() for path in ("/a/1", "/a/2", "/b/1", "/b/2")}
    site = Site(lab, pages | {"/": links(*pages)})
    crawl(lab, site, *STATE, "--max-pages", "1", code=4)
    flags = ("--max-pages", "100", "--include", pattern, "--json")
    done = run(lab, "crawl", "--resume", "state", *flags, code=3 if expected else 0)
    assert warnings(json.loads(done.stdout)) == expected


def test_links_that_leave_the_scope_pass_the_strict_check(lab):
    crawl(lab, Site(lab, {"/": links("http://127.0.0.2:9/", "http://127.0.0.2:9/a")}), "--strict")


def test_a_stopped_crawl_is_not_judged(lab):
    _, summary = crawl(
        lab, manual(lab), "--save", "out", "--save-type", "pdf", "--max-pages", "1", *STATE, code=4
    )
    assert not summary["warnings"]
    summary = json.loads(
        run(lab, "crawl", "--resume", "state", "--max-pages", "100", "--json", "--strict").stdout
    )
    assert counts(summary)["save_type", "pdf"] == (2, 0)


def test_ten_thousand_patterns_give_one_warning_of_each_code(lab):
    (lab.directory / "patterns").write_text("".join(f"^/section{n}/\n" for n in range(10_000)))
    _, summary = crawl(lab, manual(lab), "--include-from", "patterns", code=3)
    assert sorted(one["code"] for one in summary["warnings"]) == ["include_unmatched", "pattern_unmatched"]


def test_dropping_the_parameter_that_selects_the_page_warns(lab):
    pages = {f"/item?id={n}&from=list": links() for n in range(12)}
    site = Site(lab, {"/": links(*pages), "/item": links(), **{f"/item?id={n}": links() for n in range(12)}})
    assert "links_merged" in warnings(crawl(lab, site, "--drop-param", "*")[1])
    items, summary = crawl(lab, site, "--drop-param", "from", "--fresh", "--strict")
    assert len(items) == 13 and counts(summary)["drop_param", "from"] == (12, 0)


@pytest.mark.parametrize(("seed", "code"), [("type", 3), ("robots", 1)])
def test_a_crawl_whose_seeds_give_no_links_warns(lab, seed, code):
    closed = {"/robots.txt": Reply("User-agent: *\nDisallow: /", "text/plain"), "/": links("/a")}
    site = Site(lab, {"/": Reply("/a", "text/plain")} if seed == "type" else closed)
    done = run(lab, "crawl", site.url, *FAST, "-o", "rows.jsonl", "--json", "--strict", code=code)
    assert "seeds_without_links" in warnings(json.loads(done.stdout))


def test_a_limit_that_leaves_sitemaps_unread_warns_until_it_is_raised(lab):
    site = Site(lab, {"/": links()})

    def listing(root, entry, paths):
        entries = "".join(f"<{entry}><loc>{site.url}{path}</loc></{entry}>" for path in paths)
        return Reply(f"<{root}>{entries}</{root}>", "application/xml")

    site.pages["/sitemap.xml"] = listing("sitemapindex", "sitemap", [f"/{n}.xml" for n in range(12)])
    for n in range(12):
        site.pages |= {f"/{n}.xml": listing("urlset", "url", [f"/{n}"]), f"/{n}": links()}
    assert "sitemaps_unread" in warnings(crawl(lab, site, "--sitemap", "--max-pages", "5", *STATE, code=4)[1])
    run(lab, "crawl", "--resume", "state", "--max-pages", "100", "--strict")
    assert len(read_items(lab.directory / "items.jsonl")) == 26


def test_an_excluded_seed_is_fetched_with_a_notice(lab):
    site = manual(lab)
    done = run(lab, "crawl", site.url + "/", site.url + "/blog/c", *FAST, "--exclude", "/blog/", "--strict")
    assert "/blog/c" in site.paths and "--exclude does not apply to seeds, and matches 1" in done.stderr


def test_why_names_the_pattern_and_tells_a_prohibition_from_a_failure(lab):
    site, broken = manual(lab), Site(lab, {"/robots.txt": Reply("no", status=500)}, "127.0.0.2")
    site.pages["/robots.txt"] = Reply("User-agent: *\nDisallow: /docs/b", "text/plain")
    flags = ["--exclude", "/nowhere/", "--exclude", r"\.pdf$", "--include", "/docs/|/files/", "--state", "s"]
    crawl(lab, site, *flags)
    for path, cause in [
        ("/files/a.pdf", r"exclude pattern \.pdf$"),
        ("/blog/c", "no include pattern"),
        ("/docs/b", "robots.txt disallows it"),
    ]:
        assert cause in run(lab, "why", site.url + path, "--state", "s").stdout
    impatient = ["--set", "crawler.request_max_retries=0"]
    run(lab, "crawl", broken.url, *FAST, *impatient, "--state", "t", code=1)
    assert "could not be read" in run(lab, "why", broken.url + "/", "--state", "t").stdout


def chain(lab, host="127.0.0.1"):
    """Each of its 40 pages has a link for an exclude pattern, and all but the last one for a parameter."""
    pages = {f"/{n}": links(f"/skip/{n}", *[f"/{n + 1}?ref=1"] * (n < 39)) for n in range(40)}
    return Site(lab, pages, host)


RULES = ["--exclude", "/skip/", "--drop-param", "ref"]


def test_counts_are_exact_after_a_kill(lab):
    site, gate = chain(lab), Gate()
    site.observers.append(gate.enter)
    with gate.after(20):
        process = start(lab, "crawl", site.url + "/0", *FAST, *RULES, *STATE, "-o", "rows.jsonl")
        gate.wait()
        process.kill()
        process.wait()
    summary = json.loads(run(lab, "crawl", "--resume", "state", "--json").stdout)
    assert counts(summary) == {("exclude", "/skip/"): (40, 40), ("drop_param", "ref"): (39, 0)}


def test_counts_add_up_over_three_shards_and_a_loss_sets_a_jobs_exit_code(lab):
    fleet, sites = jobs.Fleet(lab, size=1, shards=3), [chain(lab, f"127.0.3.{n}") for n in range(1, 7)]
    seeds = [site.url + "/0" for site in sites]
    summary = jobs.summary(fleet.submit(*seeds, *RULES, "--json"))
    assert counts(summary) == {("exclude", "/skip/"): (240, 240), ("drop_param", "ref"): (234, 0)}
    summary = jobs.summary(fleet.submit(*seeds, "--include", "/none/", "--json"), 3)
    assert warnings(summary) == {"include_unmatched": 12}


def test_an_error_page_is_not_saved_as_a_file(lab):
    error = b"<!DOCTYPE html><title>Sign in</title>"
    pages = {
        "/good.png": PNG,
        "/error.png": Reply(error, "image/png"),
        "/empty.pdf": Reply(b"", "application/pdf"),
        "/xhtml.png": Reply(b'<?xml version="1.0"?><!DOCTYPE html><html>' + bytes(2 << 20), "image/png"),
        "/drawing.svg": Reply(b"<svg></svg>", "image/svg+xml"),
        "/sheet.xls": Reply(error, "application/vnd.ms-excel"),
        "/any.bin": Reply(error, "application/octet-stream"),
    }
    site = Site(lab, pages | {"/": links(*pages)})
    items, summary = crawl(lab, site, "--save", "out", "--save-match", r"\.[a-z]+$")
    saved = {name.rpartition("/")[2] for name in files_in(lab.directory / "out")}
    assert saved == {"good.png", "drawing.svg", "sheet.xls", "any.bin"}
    assert warnings(summary) == {"file_failed": 3}
    assert items["/error.png"]["error"] and items["/empty.pdf"]["error"]


@pytest.mark.parametrize(("flags", "saved"), [([], 3), (["--purpose", "ai-train"], 1)])
def test_a_purpose_withholds_files_that_ask_not_to_be_indexed(lab, flags, saved):
    pages = {
        "/a.png": Reply(PNG.body, "image/png", headers={"X-Robots-Tag": "noimageindex"}),
        "/b.pdf": Reply(PDF.body + bytes(2 << 20), "application/pdf", headers={"X-Robots-Tag": "noindex"}),
        "/c.pdf": Reply(PDF.body, "application/pdf", headers={"X-Robots-Tag": "noimageindex"}),
    }
    _, summary = crawl(lab, Site(lab, pages | {"/": links(*pages)}), "--save", "out", *flags)
    assert len(files_in(lab.directory / "out")) == saved
    assert warnings(summary) == {"usage_reserved" if flags else "noindex_files": 2}


@pytest.mark.parametrize(
    ("first", "second", "name"),
    [
        ("--set frontier.max_depth=1", "--set frontier.max_depth=5", "frontier.max_depth"),
        ("--exclude-from two", "--exclude-from one", "--exclude-from"),
        ("--exclude-from one", "--exclude-from two", None),
    ],
)
def test_a_resume_with_wider_settings_says_so(lab, first, second, name):
    (lab.directory / "one").write_text("/blog/\n")
    (lab.directory / "two").write_text("/blog/\n/files/\n")
    crawl(lab, manual(lab), *first.split(), "--max-pages", "2", *STATE, code=4)
    said = run(lab, "crawl", "--resume", "state", "--max-pages", "100", *second.split()).stderr
    assert f"{name} " in said if name else "--fresh" not in said


@pytest.mark.parametrize(
    ("flag", "first", "second", "name"),
    [
        ("--exclude-from", "/blog/\n/files/", "/blog/", "frontier.exclude"),
        ("--exclude-from", "/blog/", "# Reordered\n/files/\n/blog/", None),
        ("--include-from", "/docs/", "/docs/\n/blog/", "frontier.include"),
        ("--config", "[frontier]\nexclude = ['/blog/']", "", "frontier.exclude"),
        ("--config", "[frontier]\nmax_depth = 2", "[frontier]\nmax_depth = 5", "frontier.max_depth"),
        ("--config", "[frontier]\nmax_depth = 5", "[frontier]\nmax_depth = 5\nexclude = ['a,b']", None),
    ],
)
def test_a_resume_notices_that_an_edited_file_is_wider(lab, flag, first, second, name):
    file = lab.directory / "rules.toml"
    file.write_text(first)
    crawl(lab, manual(lab), flag, file.name, "--max-pages", "1", *STATE, code=4)
    file.write_text(second)
    resume = ["crawl", "--resume", "state", "--max-pages", "100"]
    said = run(lab, *resume).stderr
    assert f"mocra: {name} (from an edited file) " in said if name else "skipped earlier" not in said
    assert "skipped earlier" not in run(lab, *resume).stderr


@pytest.mark.parametrize("flag", ["--exclude-from", "--block-list"])
def test_a_crawl_that_a_bad_file_has_stopped_at_its_start_can_be_run_again(lab, flag):
    site = manual(lab)
    run(lab, "crawl", site.url, *FAST, *STATE, flag, "rules", code=2)
    (lab.directory / "rules").write_text("example.test\n")
    assert "/" in crawl(lab, site, flag, "rules", *STATE)[0]


def test_an_unfinished_crawl_that_has_lost_its_store_is_not_replaced(lab):
    site = manual(lab)
    crawl(lab, site, "--max-pages", "2", *STATE, code=4)
    (lab.directory / "state/store").rename(lab.directory / "moved")
    assert "not finished" in run(lab, "crawl", site.url, *FAST, *STATE, code=2).stderr
