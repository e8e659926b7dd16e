"""Each kind of request obeys its host's Retry-After and the job's rules, and passes on a Retry-After."""

import os
import random
import threading
import time

import pytest
from Browser.scripted import SHELL, browser, module
from Content.sites import FAST, Reply, Skip, links, run, start

pytestmark = pytest.mark.reachability

PAUSE = 2
FILE = random.Random(1).randbytes(200_000)
FORM = '<form method=post action="/session"><input name=user><input type=password name=password></form>'
SCRIPT = "<script>fetch('/first').then(() => fetch('/second')).then(() => app.append('done'))</script>"
RENDER = ["--render=always", *browser(wait_ms=90_000, timeout_ms=500_000)]


class Shop:
    """Refuses the first request that matches, and notes those that come during its Retry-After."""

    def __init__(self, lab, refused, seconds=PAUSE, has_download=False):
        self.seconds, self.has_download = seconds, has_download
        self.refused, self.until, self.early, self.later = refused, None, [], []
        self.has_refused, self.has_begun = threading.Event(), threading.Event()
        self.on_refusal = lambda: None
        self.url = lab.serve(self.respond).base_url

    def respond(self, request):
        name = request.path + " rest" * ("Range" in request.headers)
        if self.until:
            (self.early if request.at < self.until else self.later).append(name)
        elif name == self.refused:
            # A download that was sent at the same time must not arrive after the refusal.
            if self.has_download:
                self.has_begun.wait(60)
            self.on_refusal()
            self.until = time.monotonic() + self.seconds
            self.has_refused.set()
            return Reply("Slow down", status=429, headers={"Retry-After": str(self.seconds)})
        return self.page(request)

    def page(self, request):
        tag = {"ETag": '"1"'}
        if "Range" in request.headers:
            first = int(request.headers["Range"][6:-1])
            span = {"Content-Range": f"bytes {first}-{len(FILE) - 1}/{len(FILE)}"}
            return Reply(FILE[first:], "application/zip", 206, tag | span)
        return {
            "/robots.txt": Reply(f"Sitemap: {self.url}/map.xml", "text/plain"),
            "/map.xml": Reply(f"<urlset><url><loc>{self.url}/listed</loc></url></urlset>", "application/xml"),
            "/": Reply(links("/a", "/b").body + '<img src="/logo.png"><img src="/icon.png">'),
            "/files": links("/file.zip"),
            "/file.zip": Reply(FILE[:100_000], "application/zip", headers=tag, length=len(FILE)),
            "/slow.zip": Reply(self.break_after_refusal, "application/zip", headers=tag, length=len(FILE)),
            **dict.fromkeys(["/logo.png", "/icon.png"], Reply(b"\x89PNG\r\n\x1a\n", "image/png")),
            "/login": Reply(FORM),
            "/session": Reply("Welcome", headers={"Set-Cookie": "id=1"}),
            "/app": Reply("<div id=app></div>" + SCRIPT),
        }.get(request.path, Reply("<p>A page</p>"))

    def break_after_refusal(self):
        self.has_begun.set()
        yield FILE[:100_000]
        self.has_refused.wait(60)


def login(lab, shop):
    form = {"url": shop.url + "/login", "values": {"user": "me", "password": "secret"}}
    return [module(lab, shop.url + "/a", {"key": "page"}, login=form)]


# The request that is refused, the crawl's arguments, and a request that must follow the pause.
KINDS = {
    "page": ("/a", ["/"], "/b"),
    "robots": ("/robots.txt", ["/"], "/"),
    "sitemap": ("/map.xml", ["/", "--sitemap"], "/listed"),
    "asset": ("/logo.png", ["/", "--assets", "-o", "site.warc.gz"], "/logo.png"),
    "continuation": ("/file.zip rest", ["/file.zip", "/a", "--save", "files"], "/file.zip rest"),
    "linked-continuation": ("/file.zip rest", ["/files", "--save", "files"], "/file.zip rest"),
    "rest-beside-page": ("/a", ["/slow.zip", "/a", "--save=files", "--concurrency=2"], "/slow.zip rest"),
    "login-form": ("/login", login, "/session"),
    "login-submission": ("/session", login, "/a"),
    "link-check": ("/logo.png", ["/", "--check-links"], "/logo.png"),
    "browser": ("/first", ["/app", *RENDER], "/second"),
}


# The kinds whose following request a rule does not cover: seeds, logins and the parts of a page.
EXEMPT = {
    "--block-list": {"login-form"},
    "--exclude-from": {
        "robots",
        "continuation",
        "rest-beside-page",
        "login-form",
        "login-submission",
        "browser",
    },
}


def prepare(lab, kind, seconds=PAUSE):
    """The shop, the crawl's arguments, and the request that follows the pause."""
    if kind == "browser" and not os.path.exists(SHELL):
        raise Skip("chromium-headless-shell is not installed: run scripts/bootstrap --test")
    refused, words, follower = KINDS[kind]
    shop = Shop(lab, refused, seconds, has_download=kind == "rest-beside-page")
    arguments = words(lab, shop) if callable(words) else [shop.url * (w[0] == "/") + w for w in words]
    return shop, ["crawl", *arguments, *FAST, "-o", "items.jsonl"], follower


@pytest.mark.parametrize("kind", KINDS)
def test_no_request_comes_before_the_end_of_a_retry_after(lab, kind):
    shop, arguments, follower = prepare(lab, kind)
    run(lab, *arguments)
    assert shop.early == []
    assert follower in shop.later


@pytest.mark.parametrize("flag", EXEMPT)
@pytest.mark.parametrize(
    "kind", [k if k == "linked-continuation" else pytest.param(k, marks=pytest.mark.variants) for k in KINDS]
)
def test_a_rule_that_is_added_during_the_pause_applies_after_it(lab, kind, flag):
    shop, arguments, follower = prepare(lab, kind, 5)
    rules, new = lab.directory / "rules.txt", lab.directory / "rules.new"
    rules.write_text("other.test\n")
    new.write_text("127.0.0.1\n")
    shop.on_refusal = lambda: new.replace(rules)
    assert start(lab, *arguments, flag, rules).wait(300) >= 0
    assert shop.until and shop.early == []
    assert (follower in shop.later) == (kind in EXEMPT[flag]), shop.later


@pytest.mark.parametrize(("flag", "code"), [("--max-time=5", 4), ("--patience=0", 1)])
def test_a_download_that_waits_for_its_host_does_not_keep_the_run_from_ending(lab, flag, code):
    shop = Shop(lab, "/file.zip rest", 3600)
    run(lab, "crawl", shop.url + "/file.zip", "--save", "files", *FAST, flag, code=code)
    assert shop.until and shop.early == []


def test_a_login_on_another_host_obeys_a_retry_after_that_an_earlier_process_got(lab):
    accounts, site = Shop(lab, "/login"), lab.serve(lambda _: Reply("<p>A page</p>"), "127.0.3.1")
    form = {"url": accounts.url + "/login", "values": {"user": "me", "password": "secret"}}
    flag = module(lab, site.base_url, {"key": "page"}, login=form)
    run(lab, "crawl", flag, *FAST, "--state", "state", "-o", "items.jsonl", "--max-time", "1", code=4)
    run(lab, "crawl", "--resume", "state")
    assert accounts.early == []
    assert "/session" in accounts.later
