"""Public suffix lists, and the file formats of block lists."""

import gzip

import pytest
from Commands.formats import zipped, zstd
from harness import site_module
from Reachability.frontier import Web, flat, warning
from Reachability.network import Reply, run

SHOPS = [f"shop{number}.mall.test" for number in range(3)]


@pytest.fixture
def name_list(lab, monkeypatch):
    def write(rule):
        path = lab.directory / "suffixes.dat"
        path.write_text(f"// VERSION: 2031-02-03_04-05-06_UTC\n{rule}\n// ===END ICANN DOMAINS===\n")
        monkeypatch.setenv("MOCRA_PUBLIC_SUFFIX_LIST", str(path))
        return path

    return write


def budget(pages):
    return "--loops", 1, "--set", f"frontier.max_pages_per_domain={pages}"


def crawl_shops(web):
    web.requests.clear()
    web.crawl(*map(web.url, SHOPS), "--state", "state", "--fresh", *budget(1))
    return len(web.pages())


def test_a_suffix_list_applies_under_each_of_its_top_level_domains(lab, name_list):
    # Under a suffix, each shop is a domain with a budget of its own.
    pages = {"mall.test": 2, "mall.example": 2, "mall.xn--p1ai": 2, "mall.other": 1}
    pages |= {"a.wild.test": 2, "own.wild.test": 1}
    shops = [f"shop{number}.{parent}" for parent in pages for number in range(2)]
    web = Web(lab, shops, flat(5))
    name_list("mall.test\n  mall.example mall.other\n\nmall.рф\n*.wild.test\n!own.wild.test")
    web.crawl(*map(web.url, shops), "--state", "state", *budget(1))
    fetched = [host.partition(".")[2] for host, path in web.requests if path != "/robots.txt"]
    assert {parent: fetched.count(parent) for parent in pages} == pages


def test_a_resume_keeps_its_suffix_list_and_a_new_crawl_takes_the_next(lab, name_list):
    web = Web(lab, SHOPS, flat(5))
    name_list("mall.test")
    assert crawl_shops(web) == 3
    name_list("other.test")
    run(lab, "domains", "budget", SHOPS[0], 3, "--state", "state")
    assert "suffix_list_changed" not in str(web.resume(*budget(2)))
    assert [len(web.pages(shop)) for shop in SHOPS] == [3, 2, 2]
    run(lab, "domains", "budget", SHOPS[0], "default", "--state", "state")
    assert crawl_shops(web) == 1


def test_a_suffix_list_that_would_void_a_budget_is_not_taken(lab, name_list):
    web = Web(lab, SHOPS, flat(5))
    assert crawl_shops(web) == 1
    run(lab, "domains", "budget", "mall.test", 2, "--state", "state")
    name_list("mall.test")
    assert crawl_shops(web) == 2


def test_a_run_that_lost_its_suffix_list_warns(lab, name_list):
    web = Web(lab, SHOPS, flat(5))
    name_list("other.test")
    crawl_shops(web)
    (lab.directory / "state/pinned-suffixes.dat").unlink()
    assert warning(web.resume(*budget(2)), "suffix_list_changed")


def test_an_idle_node_takes_a_new_suffix_list_when_it_starts(lab, name_list):
    port = lab.serve(lambda _: Reply("")).port
    node = lab.node("one", {"modules": [site_module("site", f"http://127.0.0.1:{port}/")]})
    for rule in ("mall.test", "other.test"):
        path = name_list(rule)
        node.start()
        assert (node.data / "pinned-suffixes.dat").read_text() == path.read_text()
        node.stop()


def test_a_named_suffix_list_shows_its_date_and_must_be_complete(lab, name_list):
    path = name_list("mall.test")
    assert "2031-02-03" in run(lab, "-V").stdout
    path.write_text("com\nco.")
    web = Web(lab, SHOPS, flat(1))
    assert "not a complete" in run(lab, "crawl", web.url(SHOPS[0]), *web.flags, code=2).stderr


def test_compressed_block_lists_apply_and_report_their_other_rules(lab):
    web = Web(lab, [*SHOPS, "good.test"], flat(1))
    files = {
        "a.gz": gzip.compress(f"||{SHOPS[0]}^\r\n@@||good.test^\r\n".encode("utf-16")),
        "b.zst": zstd(f"address=/{SHOPS[1]}/#".encode(), "--long=31"),
        "c.zip": zipped({"hosts": f"0.0.0.0 {SHOPS[2]}".encode()}),
    }
    for name, content in files.items():
        (lab.directory / name).write_bytes(content)
    flags = [f"--block-list={name}" for name in files]
    summary = web.crawl(*map(web.url, [*SHOPS, "good.test"]), "--no-state", *flags)
    assert {host for host, _ in web.requests} == {"good.test"}
    assert "a.gz, line 2" in str(warning(summary, "block_rules_skipped"))
