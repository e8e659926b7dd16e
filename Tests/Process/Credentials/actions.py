"""A crawl with credentials follows no link that acts, and every link that reads."""

import html
from types import SimpleNamespace

import pytest
from Commands.support import FAST, Reply, Site, run, sites, write
from harness import site_module, toml
from Jobs.support import Fleet

MEMBER = ("--cookie", "sid=1")
# By URL, the link's text and further attributes.
ACTING = {
    "/logout": ("Leave", ""),
    "/account/sign-out": ("", ""),
    "/wp-login.php?action=logout": ("Ann", ""),
    "/wiki/Special:UserLogout": ("", ""),
    "/index.cgi?logout=1": ("", ""),
    "/session/end": ("Log out (ann)", ""),
    "/post.php?post=7&action=trash": ("Bin", ""),
    "/comment.php?c=3&action=approvecomment": ("", ""),
    "/wp-admin/post-new.php": ("Post", ""),
    "/logout/all": ("Everywhere", ""),
    "/posts/12/force-delete": ("", ""),
    "/doku.php?id=start&do=edit": ("", ""),
    "/index.php?topic=3;sa=lock": ("", ""),
    "/shop?add-to-cart=12": ("Buy", ""),
    "/posts/12/delete": ("", ""),
    "/posts/12-a-title/delete": ("", ""),
    "/orders/ORD-1234/cancel": ("", ""),
    "/p/aB3dE9xZ/upvote": ("", ""),
    "/entry.php?id=3&delete": ("", ""),
    "/thread.php?lock=12": ("", ""),
    "/account/deactivate": ("", ""),
    "/en/cart/add/12": ("", ""),
    "/notifications/mark-all-read": ("", ""),
    "/posts/2021/vote/up": ("", ""),
    "/remove/5f3a9c1e77": ("", ""),
    "/delete_entry.php?id=4": ("", ""),
    "/vote?id=31&how=up": ("▲", ""),
    "/users/ann/ban": ("Ban", 'class="btn btn-danger"'),
    **{f"/lists/{name}/subscribe": ("", "") for name in ("news", "talk", "jobs")},
    "/manage?entry=2&csrf_token=91b2c3d4e5": ("Go", ""),
    "/m?e=2&_wpnonce=0a1b2c3d4e": ("", ""),
    "/flag/on?token=Zm9vYmFyYmF6": ("", ""),
    "/n?e=2&key=5c4b3a2918": ("Delete", ""),
    "/bye": ("", 'title="SignOut"'),
    "/ende": ("Déconnexion", ""),
    "/drafts/8": ("Bin", 'data-method="delete"'),
    "/x?n=1": ("", 'data-confirm="Sure?"'),
    "/x?n=2": ("", "onclick=\"return confirm('Sure?')\""),
}
READING = {
    "/sql/delete": ("DELETE", ""),
    "/howto/logout": ("Logout", ""),
    "/docs/api/logout.html": ("logout", ""),
    "/wiki/Logout": ("Logout", ""),
    "/howto/remove-a-user": ("Remove a user", ""),
    "/forum/17/logout-does-not-work": ("Logout does not work", ""),
    "/questions/123/delete-file": ("Delete file", ""),
    "/2021/05/delete": ("Delete", ""),
    "/block/70123": ("Block 70123", ""),
    "/whats-new.php": ("News", ""),
    "/brand-new.php": ("New", ""),
    "/docs/16/delete.html": ("DELETE", ""),
    "/docs/03-storage/restore": ("Restore", ""),
    "/api/v2/publish": ("Publish", ""),
    "/help/account/delete": ("Delete your account", ""),
    "/account/orders": ("Orders", ""),
    "/get?id=3&token=8f8e7d6c5b4a": ("Download the plan", ""),
    "/watch?v=12345": ("Watch", ""),
    "/search?q=delete": ("More", ""),
    "/search?q=logout&csrf_token=77b2c3d4e5": ("More", ""),
    "/list?page=2&nonce=55b2c3d4e5": ("Next", ""),
    "/list?pageToken=Zm9vYmFyYmF6": ("Next", ""),
    "/list?status=trash&hideminor=1": ("Trash", ""),
    "/index.php?action=history&mode=markdown": ("History", ""),
    "/files/plan?token=9f8e7d6c5b4a&expires=1900000000": ("The plan", ""),
    "/report.pdf?_wpnonce=66b2c3d4e5": ("Report", ""),
    "/icons/logout.svg": ("", ""),
    "/posts/12": ("A post", ""),
    "/posts/12/edit": ("Edit", ""),
}


def page(links):
    anchors = [f'<a href="{html.escape(url)}" {more}>{text}</a>' for url, (text, more) in links.items()]
    return Reply("<title>Page</title><h1>Page</h1>" + " ".join(anchors))


def site_of(lab, links, more=""):
    home = page(links)
    home.body += more
    return Site(lab, {url: page({}) for url in links} | {"/": home}, "127.0.9.1")


def fetched(site):
    return set(site.paths) - {"/", "/robots.txt"}


def module(lab, site, **keys):
    table = site_module("pages", site.url + "/", **keys)
    return write(lab, "module.toml", f"modules = [{toml(table)}]\n")


@pytest.mark.parametrize("kind", ["cookie", "header", "link check", "follow rule", "no state"])
def test_only_links_that_read_are_followed(lab, kind):
    # The page of a post is also the target of its delete link.
    site = site_of(lab, ACTING | READING, '<a href="/posts/12" data-method="delete">Delete</a>')
    flags = {
        "cookie": (site.url, *MEMBER),
        "header": (site.url, "-H", "X-Session: 1"),
        "link check": (site.url, *MEMBER, "--check-links"),
        "follow rule": ("--module", module(lab, site, headers={"Authorization": "Bearer 1"})),
        "no state": (site.url, *MEMBER, "--no-state"),
    }[kind]
    done = run(lab, "crawl", *flags, *FAST)
    assert fetched(site) == set(READING)
    assert "action_links" in done.stderr and "/logout" in done.stderr


def test_a_link_is_judged_on_each_page(lab):
    first = {"/second": ("Next", ""), "/n?e=2&key=5c4b3a2918": ("Delete", ""), "/bye": ("Log out", "")}
    site = site_of(lab, first)
    site.pages["/second"] = page({"/bye": ("Leave", 'data-method="post"'), "/read": ("Read", "")})
    run(lab, "crawl", site.url, *MEMBER, *FAST)
    assert fetched(site) == {"/second", "/read"}


@pytest.mark.variants
def test_a_logout_is_known_on_a_page_that_uses_up_its_budget_of_text(lab):
    nested = "<svg>" + "".join(f'<a href="/posts/{n}/delete">' for n in range(200)) + "word " * 200_000
    site = site_of(lab, {"/bye": ("Log out", "")}, nested)
    run(lab, "crawl", site.url, *MEMBER, *FAST)
    assert "/" in site.paths and "/bye" not in site.paths


def test_an_anonymous_crawl_follows_all_links(lab):
    site = site_of(lab, ACTING | READING)
    _, summary = sites.crawl(lab, site, "--cookies", "-H", "Accept-Language: de")
    assert fetched(site) == set(ACTING | READING)
    assert "action_links" not in sites.warnings(summary)


def test_skipped_links_are_explained_and_can_be_freed(lab):
    site = site_of(
        lab, READING | {"/logout": ("", ""), "/posts/1/like": ("", ""), "/posts/2/delete": ("", "")}
    )
    seed = site.url + "/posts/2/delete"
    _, summary = sites.crawl(
        lab, site, seed, *MEMBER, "--follow-actions", "/like$", "--state", "state", "--strict"
    )
    assert fetched(site) == {*READING, "/posts/1/like", "/posts/2/delete"}
    assert summary["ledger"]["filtered"] == 1
    assert "--follow-actions" in run(lab, "why", site.url + "/logout", "--state", "state").stdout


def recrawls(lab, kind, links):
    """A function that runs a pass over a home page which never changes, and returns what it asked for."""
    home, paths = page(links), []
    home.headers["ETag"] = '"1"'

    def respond(request):
        if request.headers["If-None-Match"]:
            paths.append("unchanged")
            return Reply(status=304)
        paths.append(request.path)
        return {"/": home, "/robots.txt": Reply(status=404)}.get(request.path, page({}))

    site = SimpleNamespace(url=lab.serve(respond, "127.0.9.1").base_url)
    source = (site.url,) if kind == "site" else ("--module", module(lab, site))

    def crawl(*flags):
        paths.clear()
        run(lab, "crawl", *source, *flags, "--changes", "--state", "state", *FAST)
        return set(paths) - {"/robots.txt"}

    return crawl


@pytest.mark.parametrize("kind", ["site", "module"])
def test_a_page_that_was_not_modified_leads_to_no_link_that_acts(lab, kind):
    crawl = recrawls(lab, kind, {"/logout": ("", ""), "/x": ("", 'data-confirm="Sure?"'), "/note": ("", "")})
    assert crawl(*MEMBER) == {"/", "/note"}
    assert crawl(*MEMBER) == {"unchanged", "/note"}
    assert crawl(*MEMBER, "--follow-actions", "/x$") == {"/", "/x", "/note"}


def test_a_member_repeats_no_action_that_an_anonymous_pass_has_fetched(lab):
    crawl = recrawls(lab, "site", dict.fromkeys(("/logout", "/posts/1/delete", "/note"), ("", "")))
    assert crawl() == {"/", "/logout", "/posts/1/delete", "/note"}
    assert crawl(*MEMBER) == {"/", "/note"}


def test_a_token_on_most_links_is_no_evidence(lab):
    pages = {f"/view?id={number}&sesskey=a1b2c3d4e5": ("Course", "") for number in range(5)}
    site = site_of(lab, pages | {"/view?id=1&action=delete&sesskey=a1b2c3d4e5": ("", "")})
    sites.crawl(lab, site, *MEMBER, "--strict")
    assert fetched(site) == set(pages)


def test_skipping_most_links_is_a_possible_loss(lab):
    site = site_of(lab, {f"/view?id={number}&csrf={number}1b2c3d4e5": ("Course", "") for number in range(5)})
    _, summary = sites.crawl(lab, site, *MEMBER, "--strict", code=3)
    assert sites.warnings(summary)["mostly_action_links"] == 5


def test_a_module_that_logs_in_with_a_request_is_a_member(lab):
    site = site_of(lab, {"/logout": ("", ""), "/note": ("", "")})
    step = site_module("pages")["nodes"][0]
    step["request"] = {"url": site.url + "/", "form": {"user": "ann", "password": "x"}}
    write(lab, "module.toml", f"modules = [{toml({'name': 'pages', 'nodes': [step]})}]\n")
    run(lab, "crawl", "--module", "module.toml", *FAST)
    assert fetched(site) == {"/note"}


def test_shards_follow_no_link_that_acts(lab):
    other = Site(lab, {"/note": page({})}, "127.0.9.2")
    site = site_of(lab, READING | {"/logout": ("", "")})
    site.pages["/"].body += page({f"{other.url}/note": ("", ""), f"{other.url}/logout": ("", "")}).body
    done = Fleet(lab, size=1, shards=4).submit(site.url, *MEMBER, "--allow-host", "127.0.9.2", "--delay", "0")
    assert done.returncode == 0, done.stderr
    assert (fetched(site), fetched(other)) == (set(READING), {"/note"})
