"""Bot checks, consent walls, login pages and placeholders do not pass for the requested content."""

import hashlib
import json

import pytest
from Content.sites import (
    FAST,
    Reply,
    Site,
    article,
    crawl,
    files_in,
    links,
    read_items,
    redirect,
    run,
    warnings,
)

NOINDEX = '<meta name="robots" content="noindex,nofollow">'
ANUBIS = f'<title>Oh</title>{NOINDEX}<script id="anubis_challenge">{{}}</script><a href="/why">Why?</a>'
CHECKS = {
    "/anubis": Reply(ANUBIS),
    "/large": Reply(ANUBIS + f"<style>{'p{margin:0}' * 30_000}</style>"),
    "/imperva": Reply(f'<html>{NOINDEX}<script src="/_Incapsula_Resource?SWJIYLWA=1"></script><body>'),
    "/title": Reply("<title>Just a moment...</title><h1>Wait</h1><script>start()</script>"),
    "/header": Reply("<h1>Wait</h1>", status=202, headers={"x-amzn-waf-action": "challenge"}),
    "/refusal": Reply("<html><script>window._cf_chl_opt = {}</script>", status=403),
}
CONSENT = Reply("<h1>Your choices</h1><p>We use cookies.<form method=post><button>Agree</button></form>")
BANNER = "<div>We use cookies.<form method=post><button>Agree</button></form></div>"
LOGIN = Reply("<h1>Log in</h1><form><input name=user><input type=password></form><a href=/help>Help</a>")
MODULE = """
[[modules]]
name = "news"
start = ["{url}/"]
{options}
[[modules.nodes]]
key = "list"
follow = [{{ css = "a", to = "story" }}]
[[modules.nodes]]
key = "story"
fields = {{ name = "css:h1" }}
"""


def listed(lab, site, paths, *flags, code=0):
    (lab.directory / "inputs").write_text("".join(f"{site.url}{path}\n" for path in paths))
    flags = ("--from", "inputs", "--list", *FAST, "-o", "rows.jsonl", "--json", *flags)
    done = run(lab, "crawl", *flags, code=code)
    return read_items(lab.directory / "rows.jsonl"), json.loads(done.stdout)


def test_a_bot_check_has_an_error_and_no_content_or_links(lab):
    site = Site(lab, CHECKS | {"/": links(*CHECKS)})
    flags = ("--content", "markdown", "--whole-page", "--markdown-dir", "pages", "-o", "pages.warc")
    items, summary = crawl(lab, site, *flags, code=3)
    for path in CHECKS:
        assert items[path]["error"] == "stand_in" and "markdown" not in items[path], items[path]
    assert warnings(summary) == {"stand_in": 6, "pages_lost": 6}
    assert "noindex" not in summary["skipped"] and "/why" not in site.paths
    assert len(files_in(lab.directory / "pages")) == 1
    replayed = run(lab, "replay", "--warc", "pages.warc", "--content", "text").stdout.splitlines()
    assert sum(json.loads(line).get("error") == "stand_in" for line in replayed) == 6


def test_a_bot_check_at_the_only_seed_is_a_certain_loss(lab):
    _, summary = crawl(lab, Site(lab, {"/": CHECKS["/anubis"]}), code=3)
    assert warnings(summary).keys() == {"stand_in", "no_items"}


def test_a_retry_fetches_the_pages_behind_a_bot_check_again(lab):
    site = Site(lab, CHECKS | {"/": links(*CHECKS)})
    crawl(lab, site, "--state", "state", code=3)
    site.pages |= {path: article(path) for path in CHECKS}
    run(lab, "crawl", "--resume", "state", "--retry-failed", "--strict")


def test_pages_that_only_resemble_a_stand_in_keep_their_content(lab):
    quoted = "<pre>window._cf_chl_opt, &lt;script id=anubis_challenge&gt; and /_Incapsula_Resource</pre>"
    pages = {
        "/captchas": article("Are you a robot?", "<script>count()</script>", quoted),
        "/protected": article("tea", '<script src="/_Incapsula_Resource?SWJIYLWA=1"></script>'),
        "/banner": article("cups", more=BANNER),
        "/wiki/Consent": article("consent", more=BANNER),
        "/login": LOGIN,
    }
    moved = {"/old": redirect("/wiki/Consent"), "/account": redirect("/login")}
    site = Site(lab, pages | moved | {"/": links(*moved, "/captchas", "/protected", "/banner")})
    items, summary = crawl(lab, site, "--content", "text", "--whole-page", "--strict")
    assert all(items[path]["text"] and "error" not in items[path] for path in pages), items
    assert not summary["warnings"]


def test_a_consent_wall_is_an_error_in_each_row(lab):
    paths = [f"/news/{n}" for n in range(3)]
    pages = {path: redirect(f"/consent?return={path}") for path in paths}
    site = Site(lab, pages | {f"/consent?return={path}": CONSENT for path in paths})
    rows, summary = listed(lab, site, paths, "--content", "text", code=3)
    assert [(row["error"], row.get("text")) for row in rows] == [("stand_in", None)] * 3
    assert warnings(summary) == {"stand_in": 3, "no_items": 3}


@pytest.mark.parametrize("part", ["main", "div"])
def test_a_short_page_with_a_cookie_banner_is_no_consent_wall(lab, part):
    body = f"<{part}><h1>Forms</h1><p>{'Read this form, and sign it. ' * 10}</{part}>{BANNER}"
    pages = {"/setup": Reply(f"<title>Before you continue</title>{body}"), "/informed-consent": Reply(body)}
    site = Site(lab, pages | {"/old": redirect("/informed-consent"), "/": links("/setup", "/old")})
    items, _ = crawl(lab, site, "--content", "text", "--whole-page", "--strict")
    assert all("sign it" in items[path]["text"] for path in pages)


@pytest.mark.parametrize(
    ("target", "lost"), [(CONSENT, 6), (CHECKS["/refusal"], 6), (LOGIN, None), (article("tea"), None)]
)
def test_each_page_that_redirects_to_one_stand_in_is_lost(lab, target, lost):
    # Some of the redirects are found only after their target has been fetched.
    early, late = ({f"/{name}{n}": redirect("/consent") for n in range(3)} for name in ("early", "late"))
    way = {"/": links(*early, "/a"), "/a": links("/b"), "/b": links("/c"), "/c": links(*late)}
    site = Site(lab, early | late | way | {"/consent": target})
    assert warnings(crawl(lab, site, code=3 if lost else 0)[1]).get("pages_lost") == lost


@pytest.mark.parametrize(
    ("target", "lost"), [("/consent?return={}", 4), ("/wiki/Consent", None), ("/login?next={}", None)]
)
def test_pages_that_redirect_to_a_consent_wall_beyond_the_scope_are_lost(lab, target, lost):
    other = Site(lab, {}, "127.0.0.2")
    pages = {f"/news/{n}": redirect(other.url + target.format(f"/news/{n}")) for n in range(4)}
    items, summary = crawl(lab, Site(lab, pages | {"/": links(*pages)}), code=3 if lost else 0)
    assert warnings(summary).get("pages_lost") == lost and not other.paths
    assert {items[path].get("error") for path in pages} == {"stand_in" if lost else None}


def test_an_anonymous_crawls_redirects_to_a_login_are_errors_but_no_loss(lab):
    paths = [f"/members/{n}" for n in range(4)]
    pages = {path: redirect(f"/login?next={path}") for path in paths}
    pages |= {f"/login?next={path}": LOGIN for path in paths}
    site = Site(lab, pages | {"/": links(*paths), "/help": article("help")})
    items, _ = crawl(lab, site, "--content", "text", "--whole-page", "--strict")
    assert items["/login?next=/members/0"]["error"] == "stand_in" and items["/help"]["text"]


@pytest.mark.parametrize("options", ["", "changes = true"])
def test_a_declared_module_makes_no_item_of_a_bot_check(lab, options):
    site = Site(lab, {"/": links("/a", "/b"), "/a": article("ants"), "/b": article("bees")})
    (lab.directory / "news.toml").write_text(MODULE.format(url=site.url, options=options))
    command = ("crawl", "--module", "news.toml", *FAST, "--state", "state")
    run(lab, *command)
    site.pages["/b"] = CHECKS["/title"]
    for _ in range(3):
        done = run(lab, *command)
        names = [json.loads(line)["name"] for line in done.stdout.splitlines()]
        assert names == ([] if options else ["About ants"]) and "stand_in" in done.stderr


def test_a_recrawl_keeps_the_item_of_a_page_behind_a_bot_check(lab):
    site = Site(lab, {"/": links("/a"), "/a": (page := article("ants"))})
    flags = ("--changes", "--content", "text", "--whole-page", "--state", "state")
    crawl(lab, site, *flags)
    for site.pages["/a"] in (CHECKS["/anubis"], page):
        assert not crawl(lab, site, *flags)[0]


def test_many_files_with_one_body_are_stored_and_named_by_their_hash(lab):
    gone = b"\xff\xd8\xff\xe0\0\x10JFIF\0 deleted"
    pages = {f"/{n}.jpg": Reply(gone + b"%d" % n * (n % 2), "image/jpeg") for n in range(12)}
    rows, summary = listed(lab, Site(lab, pages), pages, "--save", "files")
    [warning] = summary["warnings"]
    assert (warning["code"], warning["count"]) == ("same_result", 6)
    assert warning["subject"] == hashlib.sha256(gone).hexdigest()
    assert sum(row["sha256"] == warning["subject"] for row in rows) == 6
    assert len(files_in(lab.directory / "files")) == 12


def test_many_inputs_that_end_at_one_url_are_named_but_repeated_inputs_are_not(lab):
    pages = {f"/{n}": redirect("/start") for n in range(5)}
    site = Site(lab, pages | {"/start": article("news")})
    [warning] = listed(lab, site, pages)[1]["warnings"]
    assert (warning["subject"], warning["count"]) == (site.url + "/start", 5)
    assert not listed(lab, site, ["/0", "/1"] * 5)[1]["warnings"]


@pytest.mark.parametrize("seed", ["/check", "/private", "/forward"])
def test_a_stand_in_does_not_replace_the_earlier_output(lab, seed):
    pages = {
        "/check": CHECKS["/title"],
        "/private": redirect("/login?next=/private"),
        "/login?next=/private": LOGIN,
        "/forward": Reply('<meta http-equiv="refresh" content="0; url=/check">'),
    }
    (lab.directory / "rows.jsonl").write_text("yesterday\n")
    done = run(lab, "crawl", Site(lab, pages).url + seed, *FAST, "-o", "rows.jsonl", code=1)
    assert "output_kept" in done.stderr
    assert (lab.directory / "rows.jsonl").read_text() == "yesterday\n"


def test_a_sites_own_refusal_behind_a_proxy_is_no_bot_check(lab):
    menu = "".join(f'<a href="/#{number}">Part {number}</a>' for number in range(12))
    proxy = {"X-Iinfo": "1-2-3"}
    pages = {
        "/": links("/members", "/blocked"),
        "/members": Reply(f"{menu}<h1>For members</h1>", status=403, headers=proxy),
        "/blocked": Reply("<h1>Request unsuccessful</h1>", status=403, headers=proxy),
    }
    items, _ = crawl(lab, Site(lab, pages))
    assert items["/members"]["status"] == 403
    assert "error" not in items["/members"]
    assert items["/blocked"]["error"] == "stand_in"
