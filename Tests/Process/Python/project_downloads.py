"""Downloader middleware, awaited downloads, idle events and settings of Scrapy projects, against Scrapy."""

import itertools
import shutil
import time

import pytest
from Python.lone import under_mocra, under_scrapy, unordered, write
from Python.support import ENVIRONMENT, Reply, crawl, mocra, parsed, redirect, site

pytestmark = pytest.mark.python


def shop(lab, robots=None):
    """It also serves as a proxy."""

    def answer(request):
        _, kind, *rest = request.path.split("/")
        if kind == "login":
            return redirect("/header/Cookie", cookie="session=1")
        if kind == "to":
            return redirect("/" + "/".join(rest))
        if kind == "header":
            return Reply(" ".join(str(request.headers[name]) for name in rest))
        if kind == "status" or kind == "once" and [one.path for one in server.seen].count(request.path) == 1:
            return Reply("no", status=int(rest[0]))
        if kind == "large":
            return Reply("n,text\n" + "".join(f"{n},{'x' * 50_000}\n" for n in range(300)), "text/csv")
        return Reply(request.target)

    server = site(lab, answer, robots)
    return server


# Each has the number of its items, and its source.
SCENARIOS = {}
SCENARIOS["hooks_files_and_idle"] = (
    5,
    """
class Sign:
    def process_request(self, request, spider=None):
        request.headers["X-Signed"] = request.url.removeprefix(SITE)
SETTINGS = dict(
    DOWNLOADER_MIDDLEWARES={Sign: 543}, ITEM_PIPELINES={"scrapy.pipelines.files.FilesPipeline": 1},
    FILES_STORE="store", MEDIA_ALLOW_REDIRECTS=True, CONCURRENT_REQUESTS_PER_DOMAIN=1)
---
start_urls = [f"{SITE}/{n}" for n in range(3)]
def __init__(self):
    from pydispatch import dispatcher
    dispatcher.connect(self.idle, signals.spider_idle)
    self.left = ["/to/header/X-Signed", "/0"]
def idle(self):
    if self.left:
        self.crawler.engine.crawl(Request(SITE + self.left.pop(), self.item, dont_filter=True))
def parse(self, response):
    paths = ["/to/header/X-Signed", "/once/500", "/status/404"]
    paths += [f"/{response.url[-1]}/{n}" for n in range(18)]
    return {"file_urls": [SITE + path for path in paths]}
""",
)
SCENARIOS["returned_requests_and_meta"] = (
    2,
    """
import datetime
SETTINGS = dict(STICKY_META_KEYS=["shop"], USER_AGENT="own/1")
class Helper:
    def parse(self, response):
        sent = [response.request.headers[name].decode() for name in ("Cookie", "User-Agent")]
        yield {"shop": response.meta.get("shop"), "sent": sent, "timed": "download_latency" in response.meta,
               "retries": response.meta["retry_times"], "at": datetime.datetime(2020, 1, 2, 3, 4, 5, 6)}
---
helper = Helper()
async def start(self):
    yield Request(SITE + "/login", meta={"shop": 7})
    login = "ann:pw@" * (scrapy.version_info >= (2, 20))
    yield Request(SITE.replace("//", "//" + login) + "/header/Authorization", self.text)
def text(self, response):
    return {"text": response.text}
def parse(self, response):
    return response.follow("/once/500", self.helper.parse)
""",
)
SCENARIOS["own_cookies_redirects_and_retries"] = (
    2,
    """
from scrapy.downloadermiddlewares import cookies, redirect, retry
bases = {cookies.CookiesMiddleware: 700, redirect.RedirectMiddleware: 600, retry.RetryMiddleware: 550}
own = {type("Own" + base.__name__, (base,), {}): order for base, order in bases.items()}
SETTINGS = dict(DOWNLOADER_MIDDLEWARES=own | {f"{base.__module__}.{base.__name__}": None for base in bases})
---
start_urls = [SITE + "/login"]
def parse(self, response):
    yield {"text": response.text, "via": [response.meta[f"redirect_{key}"] for key in ("urls", "reasons")]}
    yield response.follow("/once/500", self.item)
""",
)
SCENARIOS["middleware_sees_each_response"] = (
    1,
    """
class Trace:
    def process_response(self, request, response, spider=None):
        request.meta["trace"] = [*request.meta.get("trace", []), response.status]
        return response
SETTINGS = dict(DOWNLOADER_MIDDLEWARES={Trace: 800})
---
start_urls = [SITE + "/to/once/500"]
def parse(self, response):
    yield {"trace": response.meta["trace"], "depth": response.meta["depth"]}
""",
)
SCENARIOS["middleware_answers_or_rewrites"] = (
    3,
    """
class Edit:
    def process_request(self, request, spider=None):
        if "cached" in request.url:
            return scrapy.http.TextResponse(request.url, body=b"kept")
        if "ignored" in request.url:
            raise scrapy.exceptions.IgnoreRequest
        if "signed" in request.url:
            request._set_url(request.url + "/1")
        request.cookies = {"a": "b"}
SETTINGS = dict(DOWNLOADER_MIDDLEWARES={Edit: 543})
---
start_urls = [f"{SITE}/{path}" for path in ("cached", "ignored", "signed", "header/Cookie")]
""",
)
SCENARIOS["retry_codes_and_fingerprints"] = (
    6,
    """
class ByLanguage:
    def fingerprint(self, request):
        return scrapy.utils.request.fingerprint(request, include_headers=["X-Language"])
SETTINGS = dict(RETRY_HTTP_CODES=[403, 500], REQUEST_FINGERPRINTER_CLASS=ByLanguage)
---
def parse(self, response):
    yield from response.follow_all(["/once/403", "/once/500", "/status/403"], self.item)
    for method in ("GET", "POST"):
        for one in ("de", "fr", "de"):
            yield response.follow("/header/X-Language", self.item, method, headers={"X-Language": one})
""",
)
SCENARIOS["proxies_and_inline_requests"] = (
    4,
    """---
async def parse(self, response):
    yield response.follow("/to/proxied", self.item, meta={"proxy": SITE})
    yield response.follow("/header/Proxy-Authorization", self.item, meta={"proxy": SITE},
                          headers={"Proxy-Authorization": "Basic YUBiOmM="})
    for request in (response.follow("/login"), response.follow("/inline", meta={"proxy": SITE})):
        is_new = hasattr(request, "__await__")
        got = await (request if is_new else maybe_deferred_to_future(self.crawler.engine.download(request)))
        yield {"text": got.text}
""",
)
SCENARIOS["concurrent_items"] = (
    12,
    """
class Together:
    barrier = asyncio.Barrier(4)
    active = 0
    async def process_item(self, item, spider=None):
        self.active += 1
        assert self.active <= 4
        await self.barrier.wait()
        self.active -= 1
        return item
SETTINGS = dict(ITEM_PIPELINES={Together: 1}, CONCURRENT_ITEMS=4)
---
def parse(self, response):
    return [{"n": n} for n in range(12)]
""",
)
SCENARIOS["handled_refusals_and_a_large_feed"] = (
    61,
    """---
handle_httpstatus_list = [403]
start_urls = [f"{SITE}/status/403/{n}" for n in range(60)] + [SITE + "/large"]
def parse(self, response):
    yield {"url": response.url, "size": len(response.body)}
""",
)
SCENARIOS["a_dead_proxy_is_replaced"] = (
    12,
    """
import socket
closed = socket.socket()
closed.bind(("127.0.0.1", 0))
class Rotate:
    def process_request(self, request, spider=None):
        request.meta.setdefault("proxy", "http://127.0.0.1:%d" % closed.getsockname()[1])
    def process_exception(self, request, exception, spider=None):
        assert request.meta["proxy"] != SITE
        return request.replace(meta={"proxy": SITE})
SETTINGS = dict(DOWNLOADER_MIDDLEWARES={Rotate: 610})
---
start_urls = [f"{SITE}/{n}" for n in range(12)]
""",
)
SCENARIOS["a_start_url_with_a_query_and_nested_helpers"] = (
    2,
    """
class Inner:
    def parse(self, response):
        yield {"text": response.text}
class Outer:
    def __init__(self):
        self.again = self
        self.inner = Inner()
---
helper = Outer()
start_urls = [SITE + "/teas?sort=name"]
def parse(self, response):
    yield {"text": response.text}
    yield response.follow("?page=2", self.helper.inner.parse)
""",
)
FIRST, *OTHERS = SCENARIOS
COUNT_CALLS = """
class Calls:
    @classmethod
    def from_crawler(cls, crawler):
        calls = cls()
        for signal in (signals.item_scraped, signals.item_dropped):
            crawler.signals.connect(calls.count, signal)
        return calls
    def count(self, response, kind="pipelines"):
        with open("calls.txt", "a") as file:
            print(kind, response.url.split("/", 3)[3], file=file)
    def process_spider_input(self, response, spider=None):
        self.count(response, "callback")
SETTINGS["SPIDER_MIDDLEWARES"] = {Calls: 999}
---
"""


def take_calls(lab):
    path = lab.directory / "calls.txt"
    calls = sorted(path.read_text().splitlines())
    path.unlink()
    return calls


@pytest.mark.parametrize("name", [FIRST, *(pytest.param(one, marks=pytest.mark.slow) for one in OTHERS)])
def test_both_engines_give_the_same_items(lab, name):
    count, source = SCENARIOS[name]
    server = shop(lab)
    write(lab, server.url, source.replace("---\n", COUNT_CALLS))
    theirs = under_scrapy(lab, "-o", "-:jsonl")
    their_calls = take_calls(lab)
    server.seen.clear()
    shutil.rmtree(lab.directory / "store", ignore_errors=True)
    done = under_mocra(lab)
    assert unordered(done.items) == unordered(theirs), (done.items, theirs, done.log)
    assert len(theirs) == count
    assert take_calls(lab) == their_calls


def test_a_cookie_has_its_own_domain_unless_that_is_foreign_or_public(lab):
    source = """---
async def start(self):
    scopes = dict(own=".Shop.test", public=".test", foreign="other.test", part="op.test", none=None)
    cookies = [dict(name=name, value=1, domain=domain) for name, domain in scopes.items()]
    cookies.append(dict(name="path", value=1, domain="shop.test", path="/elsewhere"))
    yield Request(SITE + "/header/Cookie", cookies=cookies)
def parse(self, response):
    yield {response.url[7:10]: sorted(response.text.replace("=1", "").split("; "))}
    for host in ("api.shop", "other"):
        yield Request(response.url.replace("www.shop", host))
"""
    port = shop(lab).url.rpartition(":")[2]
    write(lab, f"http://www.shop.test:{port}", source)
    hosts = [f"--resolve={host}.test:*:127.0.0.1" for host in ("www.shop", "api.shop", "other")]
    done = under_mocra(lab, *hosts)
    expected = [{"www": ["foreign", "none", "own", "part", "public"]}, {"api": ["own"]}, {"oth": ["None"]}]
    assert unordered(done.items) == unordered(expected)
    assert done.warnings == ["spider_cookie_domain"]


@pytest.mark.parametrize("path", ["/to/once/403", pytest.param("/status/403", marks=pytest.mark.slow)])
def test_a_status_that_the_project_retries_warns_only_if_the_last_attempt_fails(lab, path):
    source = f"""
SETTINGS = dict(RETRY_HTTP_CODES=[403])
---
def parse(self, response):
    yield from response.follow_all(["/0", "{path}"], self.item)
"""
    write(lab, shop(lab).url, source)
    done = under_mocra(lab)
    is_lost = path == "/status/403"
    assert len(done.items) == (1 if is_lost else 2), done.log
    assert ("pages_failed" in done.warnings) == is_lost, done.log


@pytest.mark.slow
def test_awaited_downloads_keep_the_delay_robots_and_blocks(lab):
    times = []
    server = site(
        lab, lambda request: times.append(time.monotonic()) or Reply("x"), "User-agent: *\nDisallow: /no"
    )
    source = (
        SCENARIOS[FIRST][1].partition("---")[0]
        + """---
start_urls = [f"{SITE}/{n}" for n in range(3)]
def parse(self, response):
    refused = [SITE + "/no", SITE.replace("127.0.0.1", "localhost")]
    yield {"file_urls": [response.url + "/a", response.url + "/b", *refused]}
"""
    )
    write(lab, server.url, source)
    (lab.directory / "blocks").write_text("localhost\n")
    done = under_mocra(lab, "--delay", 300, "--concurrency", 4, "--block-list", "blocks")
    assert [len(item["files"]) for item in done.items] == [2, 2, 2], done.log
    assert "spider_download_failed" in done.warnings and len(times) == 9, done.log
    assert times[-1] - times[0] > 7 * 0.3, [b - a for a, b in itertools.pairwise(times)]


@pytest.mark.slow
def test_the_address_guard_covers_awaited_downloads(lab):
    server = shop(lab)
    write(
        lab,
        server.url,
        """---
async def start(self):
    request = Request(SITE, meta={"proxy": self.proxy and SITE})
    await maybe_deferred_to_future(self.crawler.engine.download(request))
    yield
""",
    )
    for proxy in ("", "1"):
        arguments = [
            "--python",
            lab.options.python,
            "--no-state",
            "--robots",
            "ignore",
            "-a",
            f"proxy={proxy}",
        ]
        done = mocra(lab, "crawl", "--spider", "lone.py", *arguments, "-s", "RETRY_TIMES=0", code=1)
        assert "the address is not public" in done.log and not server.seen, done.log


@pytest.mark.slow
def test_exceptions_in_a_row_do_not_stop_the_crawl(lab):
    write(
        lab,
        shop(lab).url,
        """---
start_urls = [f"{SITE}/{n}" for n in range(61)]
def parse(self, response):
    assert response.text == "/60"
    yield {key: self.crawler.stats.get_value(key) for key in ("spider_exceptions/count", "log_count/ERROR")}
""",
    )
    done = under_mocra(lab, "--concurrency", 1, code=3)
    assert done.items == [{"spider_exceptions/count": 60, "log_count/ERROR": 60}], done.log


@pytest.mark.slow
def test_an_item_limit_stops_the_crawl_and_a_cut_response_is_not_parsed(lab):
    write(
        lab,
        shop(lab).url,
        """---
start_urls = [SITE + "/large", SITE + "/0"]
def parse(self, response):
    return [{"size": len(response.body)}, Request(response.url + "0")]
""",
    )
    done = under_mocra(lab, "-s", "CLOSESPIDER_ITEMCOUNT=5", "-s", "DOWNLOAD_MAXSIZE=9000", code=11)
    assert [item["size"] for item in done.items][:5] == [2, 3, 4, 5, 6] and len(done.items) < 8
    assert "raise DOWNLOAD_MAXSIZE" in done.log and "Deprecat" not in done.log, done.log


@pytest.mark.slow
def test_a_long_page_and_a_long_closing_are_no_timeouts(lab):
    write(
        lab,
        shop(lab).url,
        """---
def parse(self, response):
    yield from (time.sleep(1) or {"n": n} for n in range(17))
def closed(self, reason):
    time.sleep(17)
""",
    )
    assert len(under_mocra(lab, "--set", "crawler.module_locker_ttl=15").items) == 17


@pytest.mark.slow
def test_default_credentials_stay_within_listed_domains(lab):
    url = shop(lab).url
    hosts = ["api.shop.test", "other.test", "ann.github.io"]
    write(
        lab,
        url,
        f"""
SETTINGS = dict(DEFAULT_REQUEST_HEADERS={{"X-Api-Key": "secret"}})
---
allowed_domains = ["shop.test", "github.io", "test"]
def parse(self, response):
    for host in {hosts}:
        url = SITE.replace("127.0.0.1", host) + "/header/X-Api-Key"
        yield response.request.replace(url=url, callback=self.item)
""",
    )
    port = url.rpartition(":")[2]
    names = [part for host in hosts for part in ("--resolve", f"{host}:{port}:127.0.0.1")]
    done = under_mocra(lab, *names)
    found = {item["url"].split(":")[1][2:]: item["text"] for item in done.items}
    assert [found[host] for host in hosts] == ["secret", "None", "None"]
    assert done.warnings == ["header_withheld"], done.log
    # With a start request over HTTPS, no other origin gets them over HTTP.
    with open(lab.directory / "lone.py", "a") as file:
        file.write("    start_urls = [SITE, SITE.replace('http://127.0.0.1', 'https://localhost')]\n")
    (lab.directory / "blocks").write_text("localhost\n")
    names += ["--block-list", "blocks"]
    assert [item["text"] for item in under_mocra(lab, *names).items] == ["None"] * 3


@pytest.mark.slow
def test_settings_come_from_the_environment(lab):
    write(lab, shop(lab).url, "---\ndef parse(self, response):\n    yield {'in': self.settings['REGION']}\n")
    (lab.directory / "own.py").write_text(
        "import os\nSPIDER_MODULES = ['lone']\nREGION = os.getenv('REGION', 'us')"
    )
    variables = {"SCRAPY_SETTINGS_MODULE": "own", "REGION": "eu", "UNREAD": "1"}
    done = under_mocra(lab, **variables)
    assert done.items == [{"in": "us"}] and "--spider-env REGION" in done.log and "UNREAD" not in done.log
    done = crawl(lab, "lone", "--python", lab.options.python, "--spider-env-all", **variables)
    assert done.items == [{"in": "eu"}] and not done.warnings, done.log


@pytest.mark.slow
def test_a_spider_reads_the_engine_s_text(lab):
    pages = [
        Reply(("<title>Thés</title>" + "<p>été" * 30).encode() + b"\xa9", "text/html"),
        Reply(b"<title>\x81\xe9</title>", "text/html; charset=latin1"),
        Reply("<title>чай</title>".encode("utf-16"), "text/html"),
        Reply("<meta charset=utf-16><title>é</title>".encode(), "text/html; charset=nonsense"),
    ]
    write(
        lab,
        site(lab, lambda request: pages[int(request.path[1:])]).url,
        """---
start_urls = [f"{SITE}/{n}" for n in range(4)]
def parse(self, response):
    yield {"title": response.css("title::text").get()}
""",
    )
    path = lab.directory / "lone.py"
    for library in ("scrapy", "mocra_crawler"):
        path.write_text(
            path.read_text().replace(
                "(scrapy.Spider)", f"(__import__('{library}').Spider)", library != "scrapy"
            )
        )
        assert {item["title"] for item in under_mocra(lab).items} == {"Thés", "\x81é", "чай", "é"}, library


@pytest.mark.slow
@pytest.mark.parametrize("is_allowed", [False, True])
def test_a_node_s_operator_decides_about_proxies(lab, is_allowed):
    server = shop(lab)
    source = "---\ndef parse(self, response):\n    yield {'text': 'first'}\n"
    write(lab, server.url, source + "    yield response.follow('/1', self.item, meta={'proxy': SITE})\n")
    module = {"name": "lone", "spider": lab.directory / "lone.py", "python": lab.options.python}
    node = lab.node("node", {"modules": [module | ({"choose_proxies": True} if is_allowed else {})]})
    node.environment = ENVIRONMENT
    node.start()
    run = node.dispatch("lone")
    node.wait_for_run(run)
    assert len(parsed((node.data / "runs" / run / "items.jsonl").read_text())) == 1 + is_allowed
    assert [one.target for one in server.seen] == ["/0"] + [f"{server.url}/1"] * is_allowed
