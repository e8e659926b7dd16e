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
    "/x?n=3": ("", 'onclick="return confirmRemoval(3)"'),
    "/s.php?do=addsubscription&t=2212958": ("Subscribe", 'rel="nofollow"'),
    "/fim": ("Sair", ""),
    "/lang/fr": ("Français", ""),
    "/addresses/home/delete": ("Delete address", ""),
    "/follow?user=ann&key=839201773": ("Follow", ""),
    "/vote?for=12&auth=ab-cd_ef-1234": ("vote", ""),
    "/posts/my-first-post/delete": ("Delete", ""),
    "/blog/my-first-post/delete": ("Delete this post", ""),
    "/albums/summer/destroy": ("<i></i>", ""),
    "/delete.php?file=report.txt": ("Delete", ""),
    "/index.php?page=delete_user&id=3": ("Delete", ""),
    "/notes/delete/shopping": ("Löschen", ""),
    "/set-language/fr": ("Français", ""),
    "/?style=split": ("Split", 'class="button"'),
    "/user/settings": ("Settings", ""),
    "/de/settings/keys": ("Keys", ""),
    "/accounts/change-password/": ("Password", ""),
    "/users/ann/preferences": ("Ann", ""),
    "/admin/": ("Site", ""),
    "/blog/wp-admin/index.php": ("Blog", ""),
    "/dashboard/orders/": ("Orders", ""),
    "/staff/": ("Staff dashboard", ""),
    "/topic/moderate/global-pin/9/": ("Pin for all", ""),
    "/doku.php?do=admin": ("Site", ""),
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
    "/viewtopic.php?t=120000": ("Clear coat peeling", ""),
    "/viewtopic.php?t=120001": ("Remove", ""),
    "/view?token=120002": ("A coin", ""),
    "/users/4711/mark": ("Mark", ""),
    **{f"/parts/{n}/{name.lower()}": (name, "") for n, name in enumerate(("Hinge", "Lock", "Key"))},
    "/api/auth/logout": ("logout()", ""),
    "/order?n=1": ("Order", "onclick=\"track('confirmed')\""),
    "/statements/delete": ("DELETE", ""),
    "/search?q=delete&in=titles": ("Delete", ""),
    "/docs/user/settings": ("Settings", ""),
    "/advanced/settings/": ("Settings", ""),
    "/users/admin": ("admin", ""),
    "/account/dashboard": ("Dashboard", ""),
    "/admin/logo.png": ("", ""),
    "/join?from=https%3A%2F%2Fshop.example%2Flisting%2F615442107": ("Register", ""),
    "/about/staff/": ("Staff", ""),
    "/handbook/settings/email": ("Email", ""),
    "/parts/dashboard/phone-holder": ("Phone holder", ""),
    "/trails/moderate/eagle-peak": ("Eagle Peak", ""),
    "/shoes?style=modern": ("Modern", 'class="button"'),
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


def redirect(target):
    return Reply(status=302, headers={"Location": target})


def test_logouts_and_verbs_are_no_loss(lab):
    topics = {f"/topic/{n}": ("Topic", "") for n in range(4)}
    site = site_of(lab, topics)
    for path in topics:
        site.pages[path] = page(
            dict.fromkeys((f"/logout?next={path}", f"{path}/delete", f"{path}/lock"), ("", ""))
        )
    sites.crawl(lab, site, *MEMBER, "--strict")
    assert fetched(site) == set(topics)


API = {
    f"/api/{thing}s/{verb}": f"{verb.title()} {thing}"
    for thing in ("user", "payout", "webhook")
    for verb in ("create", "cancel")
}


@pytest.mark.parametrize("element", ["nav", "div"])
def test_the_entries_of_a_menu_are_read_also_after_a_resume(lab, element):
    entries = "".join(f'<li><a href="{path}">{title}</a></li>' for path, title in API.items())
    menu = Reply(f"<title>API</title><{element}><ul>{entries}</ul></{element}>")
    site = Site(lab, dict.fromkeys(("/", *API), menu))
    run(lab, "crawl", site.url, *MEMBER, *FAST, "--state", "state", "--max-pages", "1", code=4)
    run(lab, "crawl", "--resume", "state", "--max-pages", "-")
    assert fetched(site) == set(API)


@pytest.mark.parametrize(
    "row", ['<li>{0} <a href="/users/{0}/ban">Ban {0}</a>', '<li><a href="/users/{0}/block">Block</a>']
)
def test_the_rows_of_a_table_are_no_menu_although_every_page_has_them(lab, row):
    rows = "".join(row.format(name) for name in ("ann", "bob", "cy"))
    body = Reply(f'<a href="/users/ann/posts">Ann</a><nav><ul>{rows}</ul></nav>')
    site = Site(lab, {"/": body, "/users/ann/posts": Reply(f"<title>Posts</title>{body.body}")})
    run(lab, "crawl", site.url, *MEMBER, *FAST)
    assert fetched(site) == {"/users/ann/posts"}


def test_the_redirects_of_links_are_judged_and_those_of_seeds_are_not(lab):
    refused = {"/a": "/logout", "/b": "/posts/3/delete", "/c": "/posts/hello/delete", "/d": "/user/settings"}
    followed = {"/e": "/hop", "/f": "/note", "/api/auth/logout": "/api/auth/logout/"}
    site = site_of(lab, dict.fromkeys(refused | followed, ("read()", "")))
    others = {"/hop": "/account/signout", "/seed": "/posts/4/delete"}
    site.pages |= {path: redirect(target) for path, target in (refused | followed | others).items()}
    site.pages |= dict.fromkeys(("/note", "/api/auth/logout/", "/posts/4/delete"), page({}))
    _, summary = sites.crawl(lab, site, site.url + "/seed", *MEMBER, "--strict")
    assert fetched(site) == {*refused, *followed, *followed.values(), "/seed", "/posts/4/delete"}
    assert summary["ledger"]["filtered"] == 5


def test_many_pages_that_redirect_to_a_logout_are_lost(lab):
    topics = {f"/topic/{n}": ("Topic", "") for n in range(8)}
    site = site_of(lab, topics)
    site.pages |= dict.fromkeys(topics, redirect("/logout"))
    _, summary = sites.crawl(lab, site, *MEMBER, code=3)
    assert "pages_lost" in sites.warnings(summary) and "/logout" not in site.paths


@pytest.mark.parametrize("way", ["seed", "redirect", "pattern"])
def test_an_area_is_open_to_a_seed_inside_it_and_to_a_pattern(lab, way):
    site = site_of(lab, dict.fromkeys(("/admin/", "/admin/users", "/user/settings"), ("Page", "")))
    site.pages |= {"/go": redirect("/admin/"), "/admin/": page({"/": ("Home", "")})}
    start = {
        "seed": (site.url + "/admin/",),
        "redirect": (site.url + "/go",),
        "pattern": (site.url, "--follow-actions", "/admin/"),
    }[way]
    done = run(lab, "crawl", *start, *MEMBER, *FAST)
    assert fetched(site) - {"/go"} == {"/admin/", "/admin/users"}
    assert "settings or administration" in done.stderr


def test_the_pages_that_change_an_accounts_address_or_delete_it_are_settings(lab):
    read = {"/accounts/orders/", "/help/email/", "/user-profile/"}
    site = site_of(lab, dict.fromkeys((*read, "/accounts/email/", "/user-profile/delete"), ("Page", "")))
    run(lab, "crawl", site.url, *MEMBER, *FAST)
    assert fetched(site) == read


def test_settings_deep_in_a_site_are_told_from_a_chapter_by_their_form(lab):
    site = site_of(lab, dict.fromkeys(("/ann/repo/settings", "/advanced/settings"), ("Settings", "")))
    form = '<form method="post"><input name="mail"></form>'
    site.pages["/ann/repo/settings"] = Reply(form + '<a href="/ann/repo/settings/agents">Agents</a>')
    site.pages["/advanced/settings"] = Reply(f"<title>Chapter</title><footer>{form}</footer>")
    items, _ = sites.crawl(lab, site, *MEMBER)
    assert fetched(site) == {"/ann/repo/settings", "/advanced/settings"}
    assert len(items) == 2


def test_a_manual_with_a_host_of_its_own_keeps_its_chapter_on_settings(lab):
    site = site_of(lab, {"/settings/": ("Settings", "")}, '<meta name="generator" content="Manuals 1">')
    run(lab, "crawl", site.url, *MEMBER, *FAST)
    assert fetched(site) == {"/settings/"}


@pytest.mark.parametrize(
    "markup", ['<link rel="next" href="/">', '<meta name="generator" content="S"><button>Sign out</button>']
)
def test_an_application_is_not_taken_for_a_manual(lab, markup):
    site = site_of(lab, {"/admin/": ("Admin", ""), "/note": ("Note", "")}, markup)
    run(lab, "crawl", site.url, *MEMBER, *FAST)
    assert fetched(site) == {"/note"}


NOFOLLOW = 'rel="nofollow"'
CARTS = dict.fromkeys(("/?add-to-cart=12", "/cart/add/12", "/posts/3/upvote"), ("Add", NOFOLLOW))
VIEWS = dict.fromkeys(("/cart", "/?action=edit", "/?sort=price", "/sql/delete"), ("View", NOFOLLOW))


def test_a_guest_skips_only_certain_actions(lab):
    site = site_of(lab, CARTS | VIEWS)
    _, summary = sites.crawl(lab, site, "--strict", "--follow-actions", "upvote")
    assert fetched(site) == {*VIEWS, "/posts/3/upvote"}
    assert sites.warnings(summary)["action_links"] == 2


def test_a_link_check_reports_actions_as_unverified(lab):
    site = site_of(lab, CARTS | VIEWS)
    done = run(lab, "crawl", site.url, "--check-links", "--state", "state", "--exclude", "sort", *FAST)
    assert "0 broken, 3 unverified, 1 excluded" in done.stdout + done.stderr
    assert not fetched(site) & set(CARTS)


BUTTONS = {
    "/list": "<button onclick=\"location.href='/list'\">Open</button>",
    "/row": "<div onClick='window.location = \"row\"; return false;'>Open</div>",
    "/maybe": "<button onclick=\"if (confirm('Sure?')) location = '/maybe'\">Open</button>",
    "/page/": "<button onclick=\"location = '/page/' + number\">Open</button>",
    "/cart/add/3": "<button onclick=\"location = '/cart/add/3'\">Buy</button>",
    "/delete-post/12": "<button onclick=\"location = '/delete-post/12'\">Bin</button>",
    "/posts/hello/like": "<button onclick=\"location = '/posts/hello/like'\">Like</button>",
}


@pytest.mark.parametrize(("flags", "expected"), [((), {"/list", "/row"}), (MEMBER, set())])
def test_only_a_guest_follows_buttons_with_a_literal_address(lab, flags, expected):
    site = Site(lab, dict.fromkeys(BUTTONS, page({})))
    site.pages["/"] = Reply("<h1>Home</h1>" + "".join(BUTTONS.values()))
    run(lab, "crawl", site.url, *flags, *FAST)
    assert fetched(site) == expected


def test_buttons_lead_on_through_large_pages_also_after_a_resume(lab):
    def step(number):
        return Reply("<p>word " * 10_000 + f"<button onclick=\"location = '/{number + 1}'\">On</button>")

    site = Site(lab, {"/": step(0), "/1": step(1), "/2": step(2), "/3": page({})})
    run(lab, "crawl", site.url, *FAST, "--state", "state", "--max-pages", "2", code=4)
    run(lab, "crawl", "--resume", "state", "--max-pages", "-")
    assert fetched(site) == {"/1", "/2", "/3"}
