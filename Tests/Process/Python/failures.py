"""What a broken spider or worker costs."""

import signal

import pytest
from Python.support import (
    FLAGS,
    WALK,
    Reply,
    crawl,
    is_running,
    mocra,
    numbers,
    parsed,
    site,
    start,
    tree,
    wait_until,
    write_spider,
)

NO_RETRY = ["--set", "crawler.request_max_retries=0"]
# A worker must also start within this time.
SHORT_DEADLINE = ["--set", "crawler.module_locker_ttl=8"]


def failing_spider(lab, url, statement):
    """Runs `statement` after the item of page 9, which has no links."""
    parse = f"""
def parse(self, response):
    yield from self.walk(response)
    if response.url.endswith("/9"):
        {statement}
"""
    return write_spider(lab, WALK + parse, url)


def test_an_exception_is_a_dead_letter_until_the_spider_is_fixed(lab):
    url, output = tree(lab, 15).url, lab.directory / "items.jsonl"
    crawl(lab, failing_spider(lab, url, "{}['price']"), "-o", output, *NO_RETRY, code=3)
    assert numbers(parsed(output.read_text())) == list(range(15))
    (line,) = [line for line in mocra(lab, "dlq").output.splitlines() if "/9" in line]
    assert line.endswith("KeyError: 'price' (spider.py:15)"), line
    shown = mocra(lab, "dlq", "show", line.split()[0]).output
    assert "Traceback" in shown and "{}['price']\n" in shown and "_session.py" not in shown, shown

    failing_spider(lab, url, "yield {'n': 15}")
    mocra(lab, "dlq", "requeue", "--all")
    mocra(lab, "crawl", "--resume", ".mocra/test")
    assert numbers(parsed(output.read_text())) == list(range(16))
    assert "200" in mocra(lab, "why", f"{url}/9").output


@pytest.mark.variants
def test_a_callback_that_remembers_is_not_retried(lab):
    server, output = tree(lab, 3), lab.directory / "items.jsonl"
    body = """
seen = set()
def parse(self, response):
    first = 10 * int(response.url[-1])
    for n in sorted(set(range(first, first + 3)) - self.seen):
        self.seen.add(n)
        if n == 10 and not os.path.exists("fixed"):
            raise ValueError("before any output")
        yield {"n": n}
    if first == 0:
        yield response.follow("/1", dont_filter=True)
        yield response.follow("/2" if os.path.exists("fixed") else None)
"""
    run = crawl(lab, write_spider(lab, body, server.url), "-o", output, code=3)
    assert numbers(parsed(output.read_text())) == [0, 1, 2] and "dead 2," in run.log, run.log
    assert [request.path for request in server.seen] == ["/0", "/1"] and "spider_exception" in run.warnings
    # A requeue that fails again adds nothing.
    for is_fixed in (False, True):
        if is_fixed:
            (lab.directory / "fixed").touch()
        mocra(lab, "dlq", "requeue", "--all")
        mocra(lab, "crawl", "--resume", ".mocra/test", code=0 if is_fixed else 3)
    assert numbers(parsed(output.read_text())) == [0, 1, 2, 10, 11, 12, 20, 21, 22]


def test_a_part_of_a_page_removes_no_item_in_a_recrawl(lab):
    body = """
item_key = ["n"]
def parse(self, response):
    yield from ({"n": n} for n in range(9))
    assert not os.path.exists("broken")
    yield {"n": 9}
"""
    spider = write_spider(lab, body, tree(lab, 1).url)
    assert len(crawl(lab, spider, "--changes").items) == 10
    (lab.directory / "broken").touch()
    assert crawl(lab, spider, "--changes", code=1).items == []


def test_the_seeds_before_an_exception_are_fetched(lab):
    body = (
        f"{WALK}parse = walk\ndef start(self):\n    yield Request(self.start_urls[0])\n    raise KeyError\n"
    )
    run = crawl(lab, write_spider(lab, body, tree(lab, 1).url), *NO_RETRY, code=4)
    assert numbers(run.items) == [0] and run.warnings == ["spider_start_failed"], run.log


def test_an_exception_in_closed_is_no_success(lab):
    body = f"{WALK}parse = walk\ndef closed(self, reason):\n    raise OSError('disk full')\n"
    run = crawl(lab, write_spider(lab, body, tree(lab, 1).url), code=4)
    assert run.warnings == ["spider_not_closed"] and "failed: OSError: disk full" in run.log, run.log


def test_a_crash_a_hang_or_garbage_costs_one_page(lab):
    url = tree(lab, 15).url
    for statement, message in [
        ("os.kill(os.getpid(), signal.SIGKILL)", "was killed by signal 9"),
        ("time.sleep(600)", "did not return within 8"),
        ("os.write(4, b'\\xff' * 8)", "broke the protocol"),
        ("yield {'link': response.follow('/')}", "an item cannot hold a Request"),
        ("yield response.follow('/', headers={'A': 'b\\r\\nC: d'})", "control characters"),
    ]:
        spider = failing_spider(lab, url, statement)
        deadline = SHORT_DEADLINE if "sleep" in statement else []
        run = crawl(lab, spider, "--concurrency", 8, "--fresh", *NO_RETRY, *deadline, code=3)
        is_kept = statement.startswith("yield")
        assert numbers(run.items) == [n for n in range(15) if n != 9 or is_kept], run.log
        assert message in run.log and "dead 1," in run.log, run.log


def test_waiting_for_a_slow_worker_is_no_timeout(lab):
    server = tree(lab, 200)
    body = """
def start(self):
    return (Request(f"{self.site}/{n}") for n in range(200))
def parse(self, response):
    if not os.path.exists("go"):
        open("seen", "a").write("x")
        time.sleep(1.5)
    yield {"n": int(response.url.rpartition("/")[2])}
"""
    arguments = ["--spider", write_spider(lab, body), "-a", f"site={server.url}", "--concurrency", 4]
    process = start(lab, "crawl", *arguments, *FLAGS, *NO_RETRY, *SHORT_DEADLINE)
    seen = lab.directory / "seen"
    # The pages behind these have waited longer than the deadline.
    wait_until("seven callbacks", lambda: seen.exists() and len(seen.read_text()) >= 7)
    assert len(server.seen) <= len(seen.read_text()) + 32 + 4, "there is no backpressure"
    (lab.directory / "go").touch()
    output, log = process.communicate(timeout=120)
    assert numbers(parsed(output)) == list(range(200)) and len(server.seen) == 200, log


@pytest.mark.variants
def test_seeds_continue_in_a_new_worker(lab):
    server = tree(lab, 0)
    body = """
def start(self):
    for n in (1, 0, 0) if os.path.exists("crashed") else (0, 0, 1):
        yield Request(f"{self.site}/{n}", dont_filter=True)
    time.sleep(0.6)
    yield Request(f"{self.site}/2", dont_filter=True)
    if self.crash == "always" or not os.path.exists("crashed"):
        open("crashed", "w").close()
        os._exit(7)
    yield Request(f"{self.site}/3")
def parse(self, response):
    yield {"n": int(response.url.rpartition("/")[2])}
"""
    run = crawl(lab, write_spider(lab, body), "-a", f"site={server.url}", "-a", "crash=once")
    assert numbers(run.items) == [0, 0, 1, 2, 3], run.log


def test_a_bad_start_url_is_a_warning(lab):
    url = tree(lab, 0).url
    body = f"start_urls = iter(['{url}/1', '', '{url}/2'])\n{WALK}parse = walk\n"
    run = crawl(lab, write_spider(lab, body))
    assert numbers(run.items) == [1, 2] and run.warnings == ["spider_invalid_url"], run.log
    assert "200" in mocra(lab, "why", f"{url}/1").output


def test_a_listed_503_reaches_the_callback(lab):
    url = site(lab, lambda request: Reply(status=503)).url
    body = "handle_httpstatus_list = [503]\ndef parse(self, response):\n    yield {'n': response.status}\n"
    process = start(lab, "crawl", "--spider", write_spider(lab, body, url), *FLAGS, *NO_RETRY)
    output, log = process.communicate(timeout=120)
    assert numbers(parsed(output)) == [503], log


def test_no_worker_outlives_mocra(lab):
    body = """
def parse(self, response):
    import subprocess
    child = subprocess.Popen(["sleep", "600"])
    open("pids.new", "w").write(f"{os.getpid()} {child.pid}")
    os.rename("pids.new", "pids")
    time.sleep(int(self.seconds))
"""
    spider, path = write_spider(lab, body, tree(lab, 1).url), lab.directory / "pids"
    for seconds in (600, 0):
        process = start(lab, "crawl", "--spider", spider, "-a", f"seconds={seconds}", *FLAGS, "--no-state")
        wait_until("the callback", path.exists)
        if seconds:
            process.send_signal(signal.SIGKILL)
        process.wait(60)
        pids = path.read_text().split()
        wait_until("the worker's end", lambda pids=pids: not any(map(is_running, pids)))
        path.unlink()


def test_a_spider_receives_a_bot_check_and_the_run_reports_it(lab):
    check = Reply("<title>Just a moment...</title><script>start()</script>")
    url = lab.serve(lambda request: check if request.path == "/0" else Reply(status=404)).base_url
    parse = 'def parse(self, response):\n    yield {"title": response.css("title::text").get()}'
    run = crawl(lab, write_spider(lab, parse, url), code=3)
    assert run.items == [{"title": "Just a moment..."}] and "stand_in" in run.warnings
