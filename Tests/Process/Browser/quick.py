"""Rendered crawls give exact items."""

import gzip
import os
import subprocess
import time
from pathlib import Path

import pytest
from Browser.scripted import (
    FAST,
    HEADING,
    Lab,
    Reply,
    Request,
    Site,
    Skip,
    browser,
    crawl,
    data,
    module,
    page,
    read_items,
    run,
    warnings,
)


def test_client_side_routing(lab: Lab) -> None:
    script = """
        const path = location.pathname;
        if (path === '/old') history.replaceState(null, '', '/new#top');
        if (path === '/moved') location.replace('/target');
        else fetch('/api?' + path).then(r => r.json()).then(({title, links}) => {
          app.innerHTML = `<h1>${title}</h1><img src=/picture.png>`
            + links.map(l => `<a href=${l}>x</a>`).join('');
        });"""
    code = Reply(script, "text/javascript", headers={"Cache-Control": "max-age=600"})

    def api(seen: Request) -> Reply:
        path = seen.path.partition("?")[2]
        return data({"title": f"é {path}", "links": ["/a", "/old", "/moved"] if path == "/" else []})

    site = Site(lab, {"/app.js": code, "/api": api, "/robots.txt": Reply(status=404)})
    site.fallback = Reply("<meta charset=utf-8><div id=app></div><script src=/app.js></script>")
    items, summary = crawl(lab, site.url, "--render=always", HEADING, "-o", "pages.warc.gz")
    [moved] = [item for item in items if item["status"] == 302]
    assert (moved["url"], moved["location"]) == (site.url + "/moved", site.url + "/target"), moved
    found = sorted((item["url"].removeprefix(site.url), item["h"]) for item in items if item is not moved)
    assert found == [("/", "é /"), ("/a", "é /a"), ("/new", "é /old"), ("/target", "é /target")], found
    assert summary["rendered"] == 5 and not warnings(summary), summary
    assert len(site.seen("/app.js")) == len(site.seen("/a")) == 1 and not site.seen("/picture.png")
    assert all(seen.headers["User-Agent"].startswith("mocra") for seen in site.requests)
    assert f"{site.url}/api?/a".encode() in gzip.decompress((lab.directory / "pages.warc.gz").read_bytes())
    _, summary = crawl(lab, site.url)
    assert "rendered" not in summary and "--render" in summary["warnings"][0]["remedy"], summary


def test_scroll_more_and_shadow_dom(lab: Lab) -> None:
    script = """
        customElements.define('x-row', class extends HTMLElement { connectedCallback() {
          this.attachShadow({mode: 'open'}).innerHTML = '<p style="height: 500px"><b><slot></slot></b></p>';
        }});
        let next = 0;
        const load = async () => {
          const {rows} = await (await fetch('/rows?' + next++)).json();
          app.insertAdjacentHTML('beforeend', rows.map(n => `<x-row>${n}</x-row>`).join(''));
          if (next === 5) more.remove();
        };
        onscroll = () => next < 3 && scrollY + innerHeight >= document.body.scrollHeight - 30 && load();
        more.onclick = event => event.isTrusted && load();
        load();"""

    def rows(seen: Request) -> Reply:
        first = 3 * int(seen.path.partition("?")[2])
        return data({"rows": [first, first + 1, first + 2]})

    site = Site(lab, {"/": page(script, "<div id=app></div><button id=more>More</button>"), "/rows": rows})
    step = {"key": "list", "each": "css:x-row p", "fields": {"n": {"css": "b::text", "type": "int"}}}
    render = {"actions": [{"scroll": "html"}, {"more": "#more"}]}
    items, summary = crawl(lab, module(lab, site.url, step | {"render": render}))
    assert items == [{"n": n} for n in range(15)] and not warnings(summary), (items, summary)

    render = {"actions": [{"scroll": "html", "max": 1}], "capture": "/rows", "screenshot": "shots"}
    fields = {
        "rows": {"json": "$.captured[*].body.rows[*]", "type": "list", "of": "int"},
        "shot": "json:$.screenshot",
    }
    [item], summary = crawl(
        lab, module(lab, site.url, {"key": "list", "render": render, "fields": fields}), code=4
    )
    assert item["rows"] == list(range(6)) and warnings(summary) == {"render_limit"}, (item, summary)
    assert (lab.directory / "shots" / item["shot"]).read_bytes().startswith(b"\x89PNG")


def test_login_and_cookies(lab: Lab) -> None:
    password = "p'\"`${x}</script>"
    script = """form.onsubmit = async event => {
          event.preventDefault();
          await fetch('/session', {method: 'POST', body: user.value + ' ' + word.value + ' ' + kind.value});
          document.cookie = 'script=3';
          document.cookie = 'stale=; max-age=0';
          location = '/account';
        };"""
    form = "<form id=form><input id=user value=old><input id=word type=password><button>Go</button>"
    form += "<select id=kind><option>a<option>b</select></form>"
    first = Reply("<a href=/login>Login</a>", headers={"Set-Cookie": "http=1", "set-cookie": "stale=0"})
    site = Site(
        lab, {"/": first, "/login": page(script, form), "/account": Reply("<a href=/orders>Orders</a>")}
    )
    site.routes["/session"] = data({}, Set_Cookie="browser=2; HttpOnly")
    site.routes["/orders"] = lambda seen: Reply(f"<h1>{seen.headers['Cookie']}</h1>")
    (lab.directory / "secrets").mkdir()
    (lab.directory / "secrets/word").write_text(password)
    actions = [
        {"fill": "#user", "value": "ann"},
        {"fill": "#kind", "value": "b"},
        {"fill": "#word", "value": "{{secret.word}}"},
        {"press": "Enter"},
        {"wait": "a[href='/orders']"},
    ]
    steps = [
        {"key": "home", "follow": [{"css": "a", "to": "login"}]},
        {"key": "login", "render": {"actions": actions}, "follow": [{"css": "a", "to": "orders"}]},
        {"key": "orders", "fields": {"cookies": "css:h1::text"}},
    ]
    [item], summary = crawl(lab, module(lab, site.url, *steps), "--delay=600")
    assert sorted(item["cookies"].split("; ")) == ["browser=2", "http=1", "script=3"], item
    [login] = site.seen("/session")
    assert login.body.decode() == f"ann {password} b" and "http=1" in login.headers["Cookie"], login
    assert site.seen("/orders")[0].at - site.seen("/account")[0].at >= 0.6
    assert summary["rendered"] == 1, summary

    other = Site(lab, {"/": page(script, form)})
    site.routes["/login"] = page(f"location = '{other.url}/'")
    done = run(
        lab, "parse", site.url + "/login", "--module=module.toml", "--node=login", "--allow-private", code=1
    )
    assert "a secret is not sent" in done.stderr and not other.seen("/session"), done.stderr


@pytest.mark.variants
def test_python_documentation_search(lab: Lab) -> None:
    root = Path("/usr/share/doc/python3/html")
    if not os.path.exists(root):
        raise Skip("python3-doc is not installed: run scripts/bootstrap --test")

    def file(seen: Request) -> Reply:
        path = root / seen.path.partition("?")[0].lstrip("/")
        types = {
            ".js": "text/javascript",
            ".css": "text/css",
            ".html": "text/html",
            ".json": "application/json",
        }
        if not path.is_file() or path.suffix not in types:
            return Reply(status=404)
        return Reply(path.read_text(), types[path.suffix] + "; charset=utf-8")

    site = Site(lab, {})
    site.fallback = file
    _, summary = crawl(lab, site.url + "/search.html", "--render=auto", "--depth=0")
    assert not summary.get("rendered"), summary
    step = {"key": "search", "each": "css:ul.search > li", "fields": {"link": "css:a::attr(href)"}}
    render = {"actions": [{"wait": "ul.search > li"}]}
    flag = module(lab, site.url + "/search.html?q=heappushpop", step | {"render": render})
    items, _ = crawl(lab, flag, *browser(quiet_ms=1000))
    pages = [path for path in root.rglob("*.html") if not path.name.startswith("genindex")]
    expected = [str(path.relative_to(root)) for path in pages if b"heappushpop" in path.read_bytes()]
    expected.append("library/heapq.html#heapq.heappushpop")
    assert sorted(item["link"] for item in items) == sorted(expected), (items, expected)


@pytest.mark.variants
def test_a_failed_data_request_removes_nothing(lab: Lab) -> None:
    # The first request fails on every visit, which must not prevent removals.
    script = "await fetch('/robots.txt');"
    script += "for (const name of await (await fetch('/more')).json()) app.innerHTML += '<li>' + name"
    site = Site(lab, {"/": page(script, "<ul id=app><li>oats<li>rye</ul>"), "/robots.txt": Reply(status=404)})
    step = {"key": "list", "render": "always", "each": "css:li", "fields": {"name": "xpath:."}}
    flag = module(lab, site.url, step, changes=True, item_key=["name"])
    changes = []
    for reply in (data(["millet"]), Reply(status=403), Reply(status=403), data([]), data([])):
        site.routes["/more"] = reply
        run(lab, "crawl", *FAST, flag, "-o", "items.jsonl")
        changes.append([item["change"] for item in read_items(lab)])
    # A removal takes two passes that have read the whole list.
    assert changes == [["new"] * 3, [], [], [], ["removed"]], changes


def test_swift_requests_and_a_registered_downloader(lab: Lab) -> None:
    robots = Reply("User-agent: *\nDisallow: /private", "text/plain")
    site = Site(lab, {"/": page(""), "/robots.txt": robots, "/slow": lambda _: time.sleep(0.2) or Reply()})
    program = Path(lab.binary).with_name("BrowserEmbedder")
    subprocess.run([program, site.url], cwd=lab.directory, check=True, timeout=300, stdout=subprocess.DEVNULL)
    found = {name: value for item in read_items(lab) for name, value in item.items()}
    assert found == {
        "ann": "read ann=1",
        "bob": "read bob=1",
        "relay": "200, 200, robots.txt disallows it",
    }, found
    first, second = site.seen("/slow")
    assert second.at - first.at >= 0.2 and not site.seen("/private")
