"""Link checking."""

import json
import socket
import threading
from collections.abc import Iterable

from Content.sites import FAST, Item, Lab, Reply, Site, links, redirect, run, start, wait_until

CHECK = (*FAST, "--check-links", "--set", "crawler.request_max_retries=0")


def problems(report: Item, state: str, site: Site) -> dict[str, list[str]]:
    return {
        f"{problem['kind']} {problem['url'].removeprefix(site.url)}": [
            page.removeprefix(site.url) for page in problem["referrers"]
        ]
        for problem in report[state]
    }


def test_every_problem_has_all_referrers(lab: Lab) -> None:
    unused = lab.enter_context(socket.socket())
    unused.bind(("127.0.0.3", 0))
    dead = f"http://127.0.0.3:{unused.getsockname()[1]}/"
    external = {"/": links("/never"), "/app": Reply("<script></script>"), "/busy": Reply(status=429)}
    other = Site(lab, external, "127.0.0.2")
    anchors = ("/a#here", "/a#old", "/a#%C3%A9", "/a#top", "/a#:~:text=x", "/to-a#here", "/to-a#nowhere")
    outside = (other.url, f"{other.url}/gone", f"{other.url}/app#route", f"{other.url}/busy", dead)
    pages = {
        "/": links("/b", "/gone", "/loop", "/secret", "mailto:a@b.c", "http://[bad", *anchors, *outside),
        "/a": Reply(
            '<p id=here><a name=old></a><p id="é"><a href=/gone#x></a><img src=lost.png><a href=#no>'
        ),
        "/b": Reply(
            '<a href=/gone></a><a href=/to-gone></a><img src="/lost.png"><link rel=stylesheet href=s.css>'
        ),
        "/s.css": Reply("p { background: url(lost.png) }", "text/css"),
        "/to-a": redirect("/a"),
        "/to-gone": redirect("/gone"),
        "/loop": redirect("/loop2"),
        "/loop2": redirect("/loop"),
        "/robots.txt": Reply("User-agent: *\nDisallow: /secret", "text/plain"),
    }
    site = Site(lab, pages)
    for storage in ("--fresh", "--no-state"):
        report = json.loads(run(lab, "crawl", site.url, *CHECK, storage, "--json", code=3).stdout)["links"]
        assert problems(report, "broken", site) == {
            "link /gone": ["/", "/a", "/b"],
            "link /to-gone": ["/b"],
            "link /loop": ["/"],
            "link http://[bad": ["/"],
            "image /lost.png": ["/a", "/b", "/s.css"],
            "anchor /a#no": ["/a"],
            "anchor /to-a#nowhere": ["/"],
            f"link {other.url}/gone": ["/"],
            f"link {dead}": ["/"],
        }, report
        unverified = {"link /secret", f"link {other.url}/busy", f"anchor {other.url}/app#route"}
        assert set(problems(report, "unverified", site)) == unverified, report
    assert "/never" not in other.paths and "/secret" not in site.paths
    text = run(lab, "crawl", site.url, *CHECK, code=3).stdout
    assert (
        f"broken link {site.url}/to-gone: redirects to {site.url}/gone: status 404\n    on {site.url}/b\n"
        in text
    )
    assert text.endswith("9 broken, 3 unverified\n") and "fetched_at" not in text, text


def test_unverified_links_do_not_fail(lab: Lab) -> None:
    site = Site(lab, {"/": links("/ok", "/busy"), "/ok": Reply(), "/busy": Reply(status=429)})
    assert run(lab, "crawl", site.url, *CHECK).stdout.endswith("3 URLs, 0 broken, 1 unverified\n")


def test_bot_challenges_are_unverified(lab: Lab) -> None:
    pages = {
        "/a": Reply(status=403, headers={"cf-mitigated": "challenge"}),
        "/b": Reply(status=999),
        "/c": Reply(status=405, headers={"x-amzn-waf-action": "captcha"}),
        "/d": Reply(status=403, headers={"x-datadome": "protected"}),
        "/gone": Reply(status=404, headers={"x-datadome": "protected"}),
        "/private": Reply(status=403),
    }
    other = Site(lab, pages, "127.0.0.2")
    site = Site(lab, {"/": links(*(other.url + path for path in pages))})
    output = run(lab, "crawl", site.url, *CHECK, code=3).stdout
    assert output.endswith("2 broken, 4 unverified\n") and output.count("bot challenge") == 4, output


def test_bot_challenges_with_a_server_error_are_unverified(lab: Lab) -> None:
    challenges = {f"/{n}": Reply(status=503, headers={"cf-mitigated": "challenge"}) for n in range(40)}
    other = Site(lab, challenges, "127.0.0.2")
    site = Site(lab, {"/": links(*(other.url + path for path in challenges))})
    output = run(lab, "crawl", site.url, *CHECK).stdout
    assert output.endswith("0 broken, 40 unverified\n"), output


def test_a_limited_host_does_not_hold_up_the_report(lab: Lab) -> None:
    busy = {f"/{number}": Reply(status=429, headers={"Retry-After": "3600"}) for number in range(12)}
    other = Site(lab, busy, "127.0.0.2")
    page = Reply(f"{links(*(other.url + path for path in busy)).body}<img src=/logo.png>")
    site = Site(lab, {"/": page, "/logo.png": Reply("<p>Not found")})
    for storage in ("--fresh", "--no-state"):
        result = run(lab, "crawl", site.url, *FAST, "--check-links", storage, "--json", code=3)
        report = json.loads(result.stdout)["links"]
        assert len(report["unverified"]) == 12
        assert problems(report, "broken", site) == {"image /logo.png": ["/"]}


def test_seeds_and_sitemap_entries_are_checked(lab: Lab) -> None:
    site = Site(lab, {"/": Reply("<p>Home")})
    site.pages["/sitemap.xml"] = Reply(f"<urlset><url><loc>{site.url}/old</loc></url></urlset>", "text/xml")
    done = run(lab, "crawl", site.url, f"{site.url}/gone", *CHECK, "--sitemap", "--json", code=3)
    broken = problems(json.loads(done.stdout)["links"], "broken", site)
    assert broken == {"link /gone": ["(seed)"], "link /old": ["/sitemap.xml"]}, broken


def test_links_beyond_the_scope_are_checked_only(lab: Lab) -> None:
    pages = {"/guide/": links("/guide/1", "/blog", "/gone", "/logout"), "/blog": links("/never")}
    site = Site(
        lab, pages | {"/guide/1": links("/guide/2", "/guide/gone"), "/guide/2": links("/guide/never")}
    )
    flags = ("--include", "/guide/", "--exclude", "logout", "--depth", "1", "--json")
    report = json.loads(run(lab, "crawl", site.url + "/guide/", *CHECK, *flags, code=3).stdout)["links"]
    assert set(problems(report, "broken", site)) == {"link /gone", "link /guide/gone"}
    assert report["excluded"] == 1 and not report["unverified"]
    assert not {"/never", "/guide/never", "/logout"} & set(site.paths)


def test_referrers_survive_a_kill_and_a_backup(lab: Lab) -> None:
    released = threading.Event()

    def late() -> Iterable[bytes]:
        released.wait(60)
        yield b"<a href=/gone>gone</a><a href=/a#missing>a</a>"

    site = Site(lab, {"/": links("/gone", "/a", "/late"), "/a": links("/gone"), "/late": Reply(late)})
    process = start(lab, "crawl", site.url, *CHECK, "--state", "state", "--quiet")
    wait_until("the late page to be requested", lambda: "/late" in site.paths)
    process.kill()
    process.wait()
    released.set()
    run(lab, "backup", "snapshot", "--data-dir", "state", "--output", "backup.tar.zst")
    run(lab, "restore", "backup.tar.zst", "--data-dir", "restored")
    report = json.loads(run(lab, "crawl", "--resume", "restored", "--json", code=3).stdout)["links"]
    assert problems(report, "broken", site) == {
        "link /gone": ["/", "/a", "/late"],
        "anchor /a#missing": ["/late"],
    }
    run(lab, "crawl", site.url, *FAST, "--state", "plain", "--max-pages", "1", code=4)
    assert "--fresh" in run(lab, "crawl", "--resume", "plain", "--check-links", code=2).stderr
