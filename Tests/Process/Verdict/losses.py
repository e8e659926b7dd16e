"""A certain loss exits with 3 by default, and an ordinary crawl with 0."""

import json

import pytest
from Content.sites import FAST, Reply, Site, article, crawl, links, run, warnings
from Jobs import support as jobs

IMPATIENT = ("--set", "crawler.request_max_retries=0")
STATE = ("--state", "state")
MODULE = """
[[modules]]
name = "shop"
start = ["{url}/"]
[[modules.nodes]]
key = "list"
follow = [{{ css = "a", to = "product" }}]
[[modules.nodes]]
key = "product"
fields = {{ name = "css:{selector}" }}
"""


def shop(lab, good, bad, status=500, host="127.0.0.1"):
    pages = {f"/{n}": article(f"tea {n}") for n in range(good)}
    pages |= {f"/bad{n}": Reply("Error", status=status) for n in range(bad)}
    return Site(lab, pages | {"/": links(*pages)}, host)


def scrape(lab, site, selector, *flags, code):
    (lab.directory / "shop.toml").write_text(MODULE.format(url=site.url, selector=selector))
    flags = ("--module", "shop.toml", *FAST, *IMPATIENT, "-o", "rows.jsonl", "--json", *flags)
    return warnings(json.loads(run(lab, "crawl", *flags, code=code).stdout))


@pytest.mark.parametrize(
    ("good", "bad", "status", "code"), [(4, 3, 500, 3), (4, 2, 500, 0), (30, 3, 500, 0), (1, 6, 404, 0)]
)
def test_three_failed_pages_and_a_tenth_are_a_loss(lab, good, bad, status, code):
    _, summary = crawl(lab, shop(lab, good, bad, status), *IMPATIENT, code=code)
    assert warnings(summary) == ({"pages_lost": 3} if code else {})


def test_a_retry_that_succeeds_ends_the_loss(lab):
    site = shop(lab, 4, 3)
    crawl(lab, site, *IMPATIENT, *STATE, code=3)
    run(lab, "crawl", "--resume", "state", code=3)
    site.pages |= {f"/bad{n}": article(f"cup {n}") for n in range(3)}
    run(lab, "crawl", "--resume", "state", "--retry-failed", "--strict")
    run(lab, "crawl", "--resume", "state")


def test_pages_of_an_ended_session_are_a_loss(lab):
    _, summary = crawl(lab, shop(lab, 1, 3, 401), "--cookie", "sid=1", code=3)
    assert warnings(summary)["pages_lost"] == 3


@pytest.mark.parametrize("flags", [["--list"], [], ["--allow-host", "*"]])
def test_bad_sites_of_a_list_or_an_open_crawl_are_no_loss(lab, flags):
    sites = [shop(lab, 1, 0, host=f"127.0.4.{n}") for n in range(1, 7)]
    for site in sites[:3]:
        site.pages["/"] = Reply("Error", status=500)
    (lab.directory / "seeds").write_text("".join(f"{site.url}/\n" for site in sites))
    run(lab, "crawl", "--from", "seeds", *FAST, *IMPATIENT, *flags)


def test_a_module_that_loses_its_pages_exits_with_3(lab):
    assert scrape(lab, shop(lab, 1, 3), "h1", code=3)["pages_lost"] == 3


def test_a_module_without_items_exits_with_3_unless_it_may_be_empty(lab):
    site = shop(lab, 2, 0)
    assert "no_items" in scrape(lab, site, ".price", code=3)
    assert "no_items" not in scrape(lab, site, ".price", "--allow-empty", code=0)
    assert not scrape(lab, site, "h1", code=0)


def test_a_crawl_with_a_purpose_is_not_advised_to_keep_noindex(lab):
    site = Site(lab, {"/": article("tea", '<meta name="robots" content="noindex">')})
    _, summary = crawl(lab, site, "--purpose", "search", code=3)
    [remedy] = [warning["remedy"] for warning in summary["warnings"] if warning["code"] == "no_items"]
    assert "purpose" in remedy and "--keep-noindex" not in remedy
    crawl(lab, site, "--purpose", "search", "--allow-empty")


def test_one_matching_selector_is_enough(lab):
    site = shop(lab, 2, 0)
    assert "no_items" in warnings(crawl(lab, site, "--select", "price=css:.price", code=3)[1])
    crawl(lab, site, "--select", "price=css:.price", "--select", "name=css:h1")


def test_only_the_first_pass_of_a_recrawl_must_find_something(lab):
    site, flags = shop(lab, 2, 0), ("--changes", "--select", "name=css:h1", *STATE)
    crawl(lab, site, *flags)
    assert not crawl(lab, site, *flags)[0]
    site.pages |= {"/0": links(), "/1": links()}
    assert "no_items" not in warnings(crawl(lab, site, *flags)[1])


def test_a_crawl_that_may_be_empty_need_not_save_a_file(lab):
    site, flags = shop(lab, 1, 0), ("--save", "out", "--save-type", "pdf")
    crawl(lab, site, *flags, code=3)
    crawl(lab, site, *flags, "--allow-empty", "--strict")


@pytest.mark.parametrize(("flags", "code"), [(["--strict"], 3), ([], 0)])
def test_a_resume_stays_strict(lab, flags, code):
    patterns = ("--include", "/[0-9]$", "--include", "/none/")
    crawl(lab, shop(lab, 3, 1), *patterns, *flags, "--max-pages", "2", *STATE, code=4)
    run(lab, "crawl", "--resume", "state", "--max-pages", "-", code=code)


@pytest.mark.parametrize(("kib", "flags"), [(1, ["--changes"]), (300, [])])
def test_a_seed_with_nofollow_warns_whatever_its_size_and_the_options(lab, kib, flags):
    head = f'<meta name="robots" content="nofollow"><style>{"p{margin:0 auto}" * 64 * kib}</style>'
    site = Site(lab, {"/": article("tea", head, '<a href="/more">more</a>')})
    assert warnings(crawl(lab, site, *flags)[1]) == {"seed_nofollow": 1}


def test_a_sharded_job_has_the_commands_exit_codes(lab):
    fleet = jobs.Fleet(lab, {"crawler": {"request_max_retries": 0}}, size=1, shards=2)
    site = shop(lab, 3, 0, host="127.0.4.1")
    assert jobs.summary(fleet.submit(site.url, "--max-pages", "4", "--json"))["outcome"] == "completed"
    assert jobs.summary(fleet.submit(site.url, "--max-pages", "3", "--json"), 4)["outcome"] == "limited"
    empty = (site.url, "--select", "price=css:.price", "--json")
    assert "no_items" in warnings(jobs.summary(fleet.submit(*empty), 3))
    jobs.summary(fleet.submit(*empty, "--allow-empty"))
    broken = shop(lab, 1, 3, host="127.0.4.2")
    assert warnings(jobs.summary(fleet.submit(broken.url, "--json"), 3)) == {"pages_lost": 3}


def test_a_page_with_its_assets_needs_no_other_file(lab):
    site = Site(
        lab, {"/": Reply("<p>Tea<img src=/a.png>"), "/a.png": Reply(b"\x89PNG\r\n\x1a\n", "image/png")}
    )
    assert crawl(lab, site, "--assets", "--save", "out", "--strict")[0]["/a.png"]["path"]
