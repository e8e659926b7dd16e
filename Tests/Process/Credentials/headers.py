"""Which hosts get the user's headers."""

import pytest
from Commands.support import FAST, Reply, Resolver, redirect, run, sites, write
from harness import site_module, toml

HEADERS = {"X-Bypass": "private", "Authorization": "credential", "Accept-Language": "harmless"}
FLAGS = [word for name, value in HEADERS.items() for word in ("-H", f"{name}: {value}")]
ALL, SITE, OTHER = set(HEADERS.values()), {"private", "harmless"}, {"harmless"}


class Web:
    """One server for many names. `got` has the values that each URL has received."""

    def __init__(self, lab):
        self.pages, self.got = {}, {}
        self.server = lab.serve(self.respond)
        names = ["a.test", "www.a.test", "docs.a.test", "cdn.a.test", "b.test", "c.test"]
        self.flags = (*FAST, *Resolver(lab, dict.fromkeys(names, "127.0.0.1")).flags)

    def url(self, place):
        host, _, path = place.partition("/")
        return f"http://{host}:{self.server.port}/{path}"

    def links(self, *places):
        return Reply("<h1>Links</h1>" + sites.links(*map(self.url, places)).body)

    def respond(self, request):
        if request.path == "/robots.txt":
            return Reply(status=404)
        self.got[request.host + request.path] = ALL & set(request.headers.values())
        return self.pages.get(request.host + request.path, Reply("<title>Page</title><h1>Page</h1>"))


@pytest.mark.parametrize(
    ("flags", "b", "c"),
    [
        (("--one-hop",), OTHER, OTHER),
        (("--check-links",), OTHER, OTHER),
        (("--allow-host", "*"), OTHER, OTHER),
        (("--allow-host", "b.test", "--one-hop"), SITE, OTHER),
        (("--one-hop", "--public-header", "x-bypass"), SITE, SITE),
    ],
)
def test_other_sites_get_only_harmless_headers(lab, flags, b, c):
    web = Web(lab)
    web.pages["a.test/"] = web.links("a.test/own", "www.a.test/twin", "b.test/", "c.test/")
    done = run(lab, "crawl", web.url("a.test/"), *FLAGS, *flags, *web.flags)
    assert web.got == {"a.test/": ALL, "a.test/own": ALL, "www.a.test/twin": SITE, "b.test/": b, "c.test/": c}
    notes = [line for line in done.stderr.splitlines() if "header_withheld" in line and "X-Bypass" in line]
    assert len(notes) == (c == OTHER), done.stderr


def test_another_port_of_the_host_is_another_site(lab):
    web, other = Web(lab), Web(lab)
    web.pages["a.test/"] = other.links("a.test/")
    run(lab, "crawl", web.url("a.test/"), *FLAGS, *web.flags)
    assert other.got == {"a.test/": OTHER}


def test_the_target_of_a_seed_keeps_its_headers_after_a_resume(lab):
    web = Web(lab)
    web.pages["a.test/"] = redirect(web.url("docs.a.test/"))
    web.pages["docs.a.test/"] = web.links("docs.a.test/next", "cdn.a.test/")
    flags = (*FLAGS, "--one-hop", "--state", "state", *web.flags)
    run(lab, "crawl", web.url("a.test/"), *flags, "--max-pages", "2", code=4)
    run(lab, "crawl", "--resume", "state", "--max-pages", "9")
    assert web.got == {"a.test/": ALL, "docs.a.test/": SITE, "docs.a.test/next": SITE, "cdn.a.test/": OTHER}


def test_an_input_of_a_list_takes_its_headers_only_to_its_own_site(lab):
    web = Web(lab)
    web.pages = {"a.test/1": redirect(web.url("www.a.test/1")), "a.test/2": redirect(web.url("b.test/2"))}
    inputs = write(
        lab, "list.txt", "".join(web.url(each) + "\n" for each in ("a.test/1", "a.test/2", "b.test/3"))
    )
    run(lab, "crawl", "--list", "--from", inputs, *FLAGS, *web.flags)
    assert web.got == {
        "a.test/1": ALL,
        "www.a.test/1": SITE,
        "a.test/2": ALL,
        "b.test/2": OTHER,
        "b.test/3": ALL,
    }


@pytest.mark.parametrize("place", ["module", "step"])
def test_a_module_follows_the_same_rule(lab, place):
    web = Web(lab)
    web.pages["a.test/"] = web.links("b.test/", "c.test/", "a.test/out")
    web.pages["a.test/out"] = redirect(web.url("c.test/target"))
    table = site_module("pages", web.url("a.test/"), options={"hosts": ["b.test", "*"]})
    if place == "module":
        table["headers"] = HEADERS
    else:
        table["nodes"][0]["request"] = {"headers": HEADERS}
    run(lab, "crawl", "--module", write(lab, "module.toml", f"modules = [{toml(table)}]\n"), *web.flags)
    linked = OTHER if place == "module" else SITE
    assert web.got == {
        "a.test/": ALL, "a.test/out": ALL, "b.test/": SITE, "c.test/": linked, "c.test/target": OTHER,
    }  # fmt: skip


@pytest.mark.parametrize(("policy", "referrer"), [(None, "a.test/"), ("no-referrer", None)])
def test_the_referrer_policy_of_a_redirect_applies(lab, policy, referrer):
    web, sent = Web(lab), []
    images = lab.serve(lambda request: sent.append(request) or Reply(b"GIF89a", "image/gif"))
    web.pages["a.test/"] = Reply('<title>Page</title><img src="/out">')
    web.pages["a.test/out"] = Reply(
        status=302, headers={"Location": images.base_url + "/a.gif", "Referrer-Policy": policy}
    )
    run(lab, "crawl", web.url("a.test/"), "--assets", *web.flags)
    assert [each.headers["Referer"] for each in sent if each.path == "/a.gif"] == [
        referrer and web.url(referrer)
    ]
