"""What a resume or a new worker does to a Scrapy project's own data."""

import contextlib
import sqlite3

import pytest
from Python.lone import under_mocra, under_scrapy, write
from Python.support import mocra, numbers, page, parsed, site

pytestmark = pytest.mark.python

PAGES = """---
start_urls = [f"{SITE}/{n}" for n in range(10)]
def parse(self, response):
    yield {"n": int(response.url[-1])}
    end_once(response.url[-1])
"""
END_ONCE = """
def end_once(place):
    for name, process in ((f"crash-{place}", os.getpid()), (f"kill-{place}", os.getppid())):
        if os.path.exists(name):
            os.remove(name)
            os.kill(process, 9)
            os._exit(1)
"""
STORE = """
class Double:
    def process_item(self, item, spider=None):
        return {"n": 2 * item["n"]}
class Store:
    def open_spider(self, spider=None):
        self.db = sqlite3.connect("shop.db")
        OPENING
        self.db.execute("create table if not exists rows(n)")
    def process_item(self, item, spider=None):
        self.db.execute("insert into rows values (:n)", item)
        STORING
        return item
    def close_spider(self, spider=None):
        end_once("closing")
        self.db.commit()
SETTINGS = dict(ITEM_PIPELINES={Double: 1, Store: 2})
"""
DROPS = STORE.replace("OPENING", "self.db.execute('drop table if exists rows')").replace(
    "STORING", "self.db.commit()"
)
COMMITS_LATE = STORE.replace("OPENING", "").replace("STORING", "")
FEED = """
class Shop(scrapy.Item):
    n = scrapy.Field()
SETTINGS = dict(FEEDS={"out/%(name)s.csv": {"format": "csv"}})
---
start_urls = [f"{SITE}/{n}" for n in range(4)]
def parse(self, response):
    yield Shop(n=response.url[-1])
"""
ALL = list(range(0, 20, 2))


def begin(lab, source, *arguments, end=None, code):
    write(lab, site(lab, lambda request: page("")).url, END_ONCE + source + PAGES)
    if end:
        (lab.directory / end).touch()
    return under_mocra(lab, "-o", "items.jsonl", *arguments, code=code)


def resume(lab, *arguments, code=0):
    return mocra(lab, "crawl", "--resume", ".mocra/lone", "--max-pages", 99, *arguments, code=code)


def rows(lab):
    with contextlib.closing(sqlite3.connect(lab.directory / "shop.db")) as database:
        return sorted(n for (n,) in database.execute("select n from rows"))


def check_complete(lab):
    assert rows(lab) == ALL
    assert numbers(parsed((lab.directory / "items.jsonl").read_text())) == ALL


def test_a_resume_that_would_empty_a_table_waits_for_a_choice(lab):
    assert "Store erases" in begin(lab, DROPS, "--max-pages", 6, code=4).log
    assert "--spider-resume replay" in resume(lab, code=2).log
    assert len(rows(lab)) == 6
    resume(lab, "--spider-resume", "replay")
    check_complete(lab)


@pytest.mark.slow
def test_the_user_may_accept_the_loss_or_start_afresh(lab):
    begin(lab, DROPS, "--max-pages", 6, code=4)
    resume(lab, "--spider-resume", "continue")
    assert len(rows(lab)) == 4
    under_mocra(lab, "-o", "items.jsonl", "--fresh")
    check_complete(lab)


@pytest.mark.slow
@pytest.mark.parametrize("end", ["kill-7", "kill-closing"])
def test_a_late_commit_is_a_danger_only_after_a_kill(lab, end):
    assert (
        "again, without what they hold: Double, Store"
        in begin(lab, COMMITS_LATE, "--max-pages", 3, code=4).log
    )
    (lab.directory / end).touch()
    resume(lab, code=-9)
    assert "Store commits only when it closes" in resume(lab, code=2).log
    resume(lab, "--spider-resume", "replay")
    check_complete(lab)


@pytest.mark.slow
def test_a_worker_s_crash_stops_the_crawl_unless_a_setting_decides(lab):
    assert "Store erases" in begin(lab, DROPS, end="crash-6", code=1).log
    assert 12 in rows(lab) and 0 in rows(lab)
    resume(lab, "--spider-resume", "replay")
    check_complete(lab)
    begin(lab, DROPS, "-s", "MOCRA_RESUME=replay", end="crash-6", code=0)
    check_complete(lab)


@pytest.mark.slow
def test_a_pipeline_that_removes_a_marker_file_resumes_unasked(lab):
    source = STORE.replace("OPENING", "if os.path.exists('done.flag'): os.remove('done.flag')")
    begin(lab, source.replace("STORING", "self.db.commit()"), "--max-pages", 6, code=4)
    resume(lab)
    check_complete(lab)


@pytest.mark.slow
def test_an_unwritable_feed_is_refused_before_the_first_request(lab):
    requests = []
    write(lab, site(lab, requests.append).url, FEED)
    (lab.directory / "out").touch()
    assert "cannot write out/lone.csv" in under_mocra(lab, code=2).log
    assert not requests


@pytest.mark.slow
def test_an_unreadable_item_leaves_the_earlier_feed_until_a_resume(lab):
    url = site(lab, lambda request: page("")).url
    feed = lab.directory / "out/lone.csv"
    write(lab, url, FEED)
    under_mocra(lab, "--max-pages", 2, code=4)
    earlier = feed.read_text()
    write(lab, url, FEED.replace("Shop", "Outlet"))
    log = resume(lab, code=4).log
    assert feed.read_text() == earlier
    assert "export the feeds with --resume" in log
    write(lab, url, FEED.replace("---", "class Outlet(Shop): pass\n---"))
    resume(lab)
    assert sorted(feed.read_text().split()) == [*"0123n"]


@pytest.mark.slow
def test_a_second_pass_of_a_recrawl_is_no_resume(lab):
    begin(lab, DROPS, "--changes", code=0)
    assert "may lose" not in under_mocra(lab, "--changes").log


@pytest.mark.slow
def test_an_idle_spider_is_asked_again_after_a_resume(lab):
    write(
        lab,
        site(lab, lambda request: page("")).url,
        """---
async def start(self):
    self.crawler.signals.connect(self.idle, signals.spider_idle)
    for n in range(4):
        yield Request(f"{SITE}/{n}")
def idle(self):
    self.crawler.engine.crawl(Request(f"{SITE}/last"))
""",
    )
    first = under_mocra(lab, "--max-pages", 2, "--loops", 2, code=4).items
    urls = [item["url"] for item in first + resume(lab).items]
    assert sorted(urls) == ["/0", "/1", "/2", "/3", "/last"] and urls[-1] == "/last"


@pytest.mark.slow
def test_feeds_are_scrapy_s_after_a_stop_and_a_kill(lab):
    write(
        lab,
        site(lab, lambda request: page("")).url,
        END_ONCE
        + """
class Shop(scrapy.Item):
    n = scrapy.Field()
    phone = scrapy.Field()
SETTINGS = dict(FEEDS={
    "out/shops.csv": {"format": "csv", "item_classes": [Shop]},
    "out/all.xml": {"format": "xml", "overwrite": True},
    "out/%(batch_id)d.json": {"format": "json", "fields": ["n"], "indent": 2, "batch_item_count": 7},
})
---
def parse(self, response):
    n = int(response.url[-1])
    yield Shop(n=n, **{"phone": "+44 20"} if n > 7 else {})
    yield {"n": n, "tags": ["é", "b"]}
    end_once(n)
    yield response.follow(f"/{min(n + 1, 9)}")
""",
    )

    def take():
        files = {path.name: path.read_bytes() for path in (lab.directory / "out").iterdir()}
        for name in files:
            (lab.directory / "out" / name).unlink()
        (lab.directory / "out/shops.csv").write_text("an earlier crawl\n")
        return files

    (lab.directory / "out").mkdir()
    take()
    under_scrapy(lab)
    theirs = take()
    (lab.directory / "kill-7").touch()
    under_mocra(lab, "--max-pages", 4, code=4)
    resume(lab, code=-9)
    assert not resume(lab).output
    assert take() == theirs and len(theirs) == 5


REPORT = """
class Report:
    @classmethod
    def from_crawler(cls, crawler):
        report = cls()
        crawler.signals.connect(report.begin, signals.spider_opened)
        return report
    def begin(self, spider):
        with open("report.txt", "w") as file:
            print(spider.crawler.stats.get_value("start_time"), file=file)
FEEDS = {"%(time)s.csv": {"format": "csv"}, "%(time)s.jl": {"format": "jsonlines"}}
SETTINGS = dict(EXTENSIONS={Report: 1}, FEEDS=FEEDS)
"""


def test_a_resume_keeps_the_start_time_the_added_feeds_and_the_file_of_an_extension(lab):
    begin(lab, REPORT, "--spider-feeds", "--max-pages", 4, code=4)
    resume(lab, "-o", "items.jsonl")
    assert (lab.directory / "report.txt").read_text() == (lab.directory / "report.txt.1").read_text()
    for pattern, lines in (("*.csv", 11), ("*.jl", 10), ("items.jsonl", 10)):
        assert [path.read_text().count("\n") for path in lab.directory.glob(pattern)] == [lines]


@pytest.mark.slow
def test_a_named_output_replaces_the_feeds_with_a_warning(lab):
    (line,) = (line for line in begin(lab, REPORT, code=0).log.splitlines() if "--spider-feeds" in line)
    assert ".csv" in line and ".jl" in line
    assert not [*lab.directory.glob("*.csv"), *lab.directory.glob("*.jl")]


@pytest.mark.slow
def test_each_pass_of_a_recrawl_has_its_own_start_time(lab):
    begin(lab, REPORT, "--changes", code=0)
    first = (lab.directory / "report.txt").read_text()
    under_mocra(lab, "-o", "items.jsonl", "--changes")
    assert (lab.directory / "report.txt").read_text() > first
