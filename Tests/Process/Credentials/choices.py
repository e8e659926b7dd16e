"""A crawl keeps its visitor's view: its language, its currency and its session."""

import pytest
from Content.sites import FAST, Reply, article, links, redirect, run
from Reachability.network import Resolver
from URLs.shortcuts import TOPICS, Scripted, setting

# By link, the cookie that it sets and the target of its redirect.
CHOICES = {
    "/in/fr": ("view=fr", "/ants"),
    "/german": ("view=de", "/"),
    "/?money=EUR": ("view=eur", None),
    "/francais": ("site_language=fr", None),
}


def cookies_at(site, paths):
    return [cookie for path, cookie in site.requests if path[1:] in paths]


@pytest.mark.parametrize("link", CHOICES)
def test_the_choice_of_a_link_does_not_change_later_pages(lab, link):
    def serve(request):
        cookie, target = CHOICES[link]
        if request.path == link:
            return setting(cookie, redirect(target) if target else article("choice"))
        return links(link, *TOPICS) if request.path == "/" else article(request.path[1:])

    site = Scripted(lab, serve)
    run(lab, "crawl", site.url, "--cookie", "view=en", *FAST, "--concurrency", "1")
    assert link in site.paths and set(cookies_at(site, TOPICS)) == {"view=en"}


def test_the_choice_of_a_seed_stays_and_a_link_may_renew_the_session(lab):
    def serve(request):
        return {
            "/locale/fr": setting("language=fr", redirect("/")),
            "/": links("/renew", "/next"),
            "/renew": setting("sid=2", redirect("/")),
            "/next": links(*TOPICS),
        }.get(request.path) or article(request.path[1:])

    site = Scripted(lab, serve)
    run(lab, "crawl", site.url + "/locale/fr", "--cookie", "sid=1", *FAST, "--concurrency", "1")
    assert cookies_at(site, TOPICS) == ["sid=2; language=fr"] * len(TOPICS)


@pytest.mark.parametrize("cookie", ["login=m7Tq-2_Lw94-Yb5", "agreed=yes"])
def test_a_token_or_a_consent_is_no_choice(lab, cookie):
    def serve(request):
        return {
            "/": links("/home", "/next"),
            "/home": setting(cookie, redirect("/")),
            "/next": links(*TOPICS),
        }.get(request.path) or article(request.path[1:])

    site = Scripted(lab, serve)
    run(lab, "crawl", site.url, "--cookies", *FAST, "--concurrency", "1")
    assert cookies_at(site, TOPICS) == [cookie] * len(TOPICS)


def test_a_choice_is_not_among_the_cookies_that_a_site_gets_once_it_needs_them(lab):
    def serve(request):
        if request.path == "/":
            return setting("visitor=1", links("/francais", "/next"))
        if request.path == "/francais":
            return setting("lang=fr", article("choice"))
        if request.path == "/next":
            return links(*TOPICS)
        return article(request.path[1:]) if request.headers["Cookie"] else Reply("No entry", status=403)

    site = Scripted(lab, serve)
    run(lab, "crawl", site.url, *FAST, "--concurrency", "1")
    assert set(cookies_at(site, TOPICS)) == {None, "visitor=1"}


class Twins:
    """`site.test` and `www.site.test`. `got` has the Cookie header of each page of the second."""

    def __init__(self, lab, home):
        self.home, self.got = home, {}
        self.port = lab.serve(self.respond).port
        self.seed, self.twin = f"http://site.test:{self.port}/", f"http://www.site.test:{self.port}/"
        self.flags = (*FAST, *Resolver(lab, dict.fromkeys(("site.test", "www.site.test"), "127.0.0.1")).flags)

    def respond(self, request):
        if request.path == "/robots.txt":
            return Reply(status=404)
        if request.host == "site.test":
            return self.home(self.twin)
        self.got[request.path] = request.headers["Cookie"]
        return {"/": setting("sid=renewed", links("/a")), "/a": links("/b")}.get(request.path, article("b"))


def test_a_cookie_follows_its_seed_to_the_www_twin_also_when_a_resume_replaces_it(lab):
    site = Twins(lab, redirect)
    run(lab, "crawl", site.seed, "--cookie", "sid=1", *site.flags, "--state", "s", "--max-pages", "3", code=4)
    run(lab, "crawl", "--resume", "s", "--cookie", "sid=2", *site.flags, "--max-pages", "-")
    assert site.got == {"/": "sid=1", "/a": "sid=renewed", "/b": "sid=2"}


def test_a_twin_gets_no_cookie_through_a_link_or_from_a_file(lab):
    linked, moved = Twins(lab, links), Twins(lab, redirect)
    (lab.directory / "cookies.txt").write_text("site.test\tFALSE\t/\tFALSE\t0\tsid\t1\n")
    run(lab, "crawl", linked.seed, "--cookie", "sid=1", *linked.flags, "--no-state")
    run(lab, "crawl", moved.seed, "--cookie-file", "cookies.txt", *moved.flags, "--no-state")
    assert linked.got["/"] is None and moved.got["/"] is None
