"""Rendering keeps the crawler's rules, and reports what it may have missed."""

import json
import threading
import time

import pytest
from Browser.scripted import (
    FAST,
    HEADING,
    Item,
    Lab,
    Reply,
    Request,
    Route,
    Site,
    browser,
    browsers_of,
    crawl,
    data,
    module,
    page,
    read_items,
    run,
    site_module,
    wait_until,
    wait_until_gone,
    warnings,
)

pytestmark = [pytest.mark.slow, pytest.mark.browser]


def test_inputs_reach_scripts_as_data(lab: Lab) -> None:
    words = ["plain", "'); document.title = 1; ('", '"`${1}\\']
    site = Site(lab, {"/": data(words), "/tool": page("window.twice = text => text + text")})
    action = {"evaluate": "return twice(args.word)", "args": {"word": "{{input.word}}"}, "as": "result"}
    steps = [
        {"key": "list", "each": "json:$[*]", "fields": {"word": "json:$"}, "emit": False},
        {
            "key": "tool",
            "request": {"url": site.url + "/tool"},
            "render": {"actions": [action]},
            "fields": {"result": "json:$.values.result"},
        },
    ]
    edges = [{"from": "list", "to": "tool"}]
    items, _ = crawl(lab, module(lab, site.url, *steps, edges=edges))
    assert sorted(item["result"] for item in items) == sorted(word * 2 for word in words), items
    action["evaluate"] = "return '{{input.word}}'"
    done = run(lab, "crawl", module(lab, site.url, *steps, edges=edges), "--fresh", code=2)
    assert "cannot contain a placeholder" in done.stderr, done.stderr


def test_rules_for_a_pages_requests(lab: Lab) -> None:
    other = Site(lab, {"/robots.txt": Reply("User-agent: *\nDisallow: /private", "text/plain")}, "127.0.0.2")
    lock, overlaps, statuses = threading.Lock(), [], iter([429])

    def slow(seen: Request) -> Reply:
        if not lock.acquire(blocking=False):
            overlaps.append(seen)
            return data({})
        time.sleep(0.05)
        lock.release()
        return data({})

    script = f"""
        const get = url => fetch(url, {{mode: 'no-cors', credentials: 'include'}}).catch(() => 0);
        await Promise.all([1, 2, 3, 4].map(n => get('/slow?' + n)));
        for (const url of ['/limited', '/after', '/private', '{other.url}/private', '{other.url}/open'])
          await get(url);
        new WebSocket('ws://' + location.host);
        alert('dialog');
        app.innerHTML = '<h1>Done</h1><iframe src={other.url}/frame></iframe>';
        setTimeout(() => location = '{other.url}/away', 50);"""
    site = Site(lab, {"/": page(script), "/slow": slow, "/robots.txt": other.routes["/robots.txt"]})
    site.routes["/limited"] = lambda _: Reply(status=next(statuses, 200), headers={"Retry-After": "1"})
    other.routes["/frame"] = page(
        f"""for (const referrerPolicy of ['origin', 'no-referrer'])
          fetch('{site.url}/forged', {{mode: 'no-cors', credentials: 'include', referrerPolicy}})"""
    )
    flags = ["--header=Authorization: Bearer key", "--cookie=session=1", "--concurrency=1"]
    [item], summary = crawl(lab, site.url, "--render=always", HEADING, *flags)
    assert item["h"] == "Done" and warnings(summary) == {"render_request_failed", "out_of_scope"}, summary
    assert not overlaps and len(site.seen("/")) == 2, "the page is retried once after the 429"
    assert site.seen("/after")[0].at - site.seen("/limited")[0].at >= 1
    assert not site.seen("/private") and {seen.path for seen in other.requests} == {
        "/robots.txt",
        "/open",
        "/frame",
    }
    for seen in site.seen("/slow"):
        assert (seen.headers["Authorization"], seen.headers["Cookie"]) == ("Bearer key", "session=1")
    assert site.seen("/forged")
    for seen in site.seen("/forged") + other.requests:
        assert "Authorization" not in seen.headers and "Cookie" not in seen.headers, seen.path


def test_auto(lab: Lab) -> None:
    paths = [
        f"/{kind}/{number}"
        for kind, count in [("text", 3), ("app", 2), ("short", 8)]
        for number in range(count)
    ]
    site = Site(lab, {"/": Reply("".join(f"<a href={path}>link</a>" for path in paths))})
    for path in paths:
        site.routes[path] = {
            "text": page("", f"<h1>{path}</h1>" + "<p>Plenty of text." * 300),
            "app": page(
                "app.innerHTML = `<h1>${location.pathname}</h1>`", "Menu " * 100 + "<div id=app></div>"
            ),
            "short": page("", f"<h1>{path}</h1>A page with a short text."),
        }[path.split("/")[1]]
    site.routes["/app/1"] = page("app.outerHTML='<h1>/app/1</h1>'", "Menu " * 100 + "<p id=app>Loading…</p>")
    items, summary = crawl(lab, site.url, "--render=auto", HEADING, *browser(browsers=1), "--loops=1")
    assert sorted(item["h"] for item in items if item["h"]) == sorted(paths), items
    assert 5 <= summary["rendered"] <= 7 and warnings(summary) == {"render_skipped"}, summary


def test_one_page_commands(lab: Lab) -> None:
    text = "This sentence was written by a script, at some length and with care. " * 5
    site = Site(lab, {"/": page("app.innerHTML = `<h1>Title</h1><p>${await (await fetch('/text')).json()}`")})
    site.routes["/text"] = data(text)
    assert text.strip() in run(lab, "scrape", site.url, "--allow-private", "--render=auto").stdout
    done = run(lab, "shell", site.url, "--allow-private", "--render=always", input="css h1::text\n")
    assert "Title" in done.stdout, done.stdout
    flag = module(lab, site.url, {"key": "page", "fields": {"h": "css:h1::text"}})
    assert run(lab, "parse", site.url, flag, "--allow-private", "--render=always").stdout == '{"h":"Title"}\n'
    site.requests.clear()
    done = run(
        lab, "crawl", site.url, "--render=auto", "--allow-private", *browser(executable="/none"), code=2
    )
    assert "chromium-headless-shell" in done.stderr and not site.requests, done.stderr


def test_node(lab: Lab) -> None:
    site = Site(lab, {"/": page("app.innerHTML = '<h1>Rendered</h1>'")})
    declared = site_module("app", site.url)
    declared["nodes"][0]["render"] = "always"
    node = lab.node("node", {"modules": [declared]}).start()
    run_id = node.dispatch("app")
    node.wait_for_run(run_id)
    assert '"Rendered"' in "".join(path.read_text() for path in node.data.rglob("*.jsonl"))
    wait_until("the metric", lambda: node.metric('mocra_renders_total{result="settled"}') == 1)
    assert "downloaders" in str(node.request("GET", "/health").body)
    groups = browsers_of(node.process.pid)
    node.kill()
    assert groups
    wait_until_gone(groups)
    node.configure({"downloaders": {"browser": {"executable": "/none"}}, "warmup": {"attempts": 1}})
    node.start()
    wait_until(
        "the failed check", lambda: "cannot fetch with browser" in str(node.request("GET", "/health").body)
    )


def test_yaml_module_and_click(lab: Lab) -> None:
    script = "show.onclick = () => setTimeout(() => app.innerHTML = '<h1>Clicked</h1>', 900)"
    site = Site(lab, {"/": page(script, "<div id=app></div><button id=show>Show</button>")})
    (lab.directory / "module.yaml").write_text(f"""modules:
  - name: test
    start: [{site.url}/]
    nodes:
      - key: page
        fields: {{h: "css:h1::text"}}
        render:
          actions:
            - click: "css:#show"
""")
    assert crawl(lab, "--module=module.yaml")[0] == [{"h": "Clicked"}]


def test_mistakes_in_a_module(lab: Lab) -> None:
    mistakes: list[tuple[Item, str]] = [
        ({"render": True}, 'accepted: "never", "auto", "always"'),
        ({"render": {"action": []}}, "did you mean actions"),
        ({"render": {"capture": "("}}, "missing closing parenthesis"),
        ({"render": {"actions": [{"fill": "a"}]}}, "actions[0].value: missing"),
        ({"render": {"actions": [{"press": "Return"}]}}, "Enter"),
        ({"render": {"actions": [{"click": "xpath://a"}]}}, "a CSS selector"),
        ({"render": {"actions": [{"click": "a", "wait": "b"}]}}, "set exactly one of"),
        ({"request": {"downloader": "browser"}}, "set the step's render key"),
    ]
    site = Site(lab, {})
    step = {"key": "page", "fields": {"h": "css:h1::text"}}
    for keys, message in mistakes:
        done = run(lab, "crawl", module(lab, site.url, step | keys), "--no-state", code=2)
        assert message in done.stderr, done.stderr
    _, summary = crawl(lab, module(lab, site.url, step | {"request": {"downloader": "relay"}}), code=1)
    assert 'no downloader is named "relay"' in summary["notices"][0]["message"] and not site.seen("/")


def test_late_content_and_encodings(lab: Lab) -> None:
    routes: dict[str, Route] = {
        "/late": page("setTimeout(() => app.innerHTML = '<h1>late</h1>', 1500)"),
        "/clock": page("(function tick() { app.innerHTML = '<h1>clock</h1>'; setTimeout(tick, 2500); })()"),
        "/ids": page("", "<h1>ids</h1><select id=state></select>"),
        "/undeclared": Reply("<body><h1>naïve</h1><script></script>", "text/html"),
    }
    site = Site(lab, routes)
    items, summary = crawl(lab, *(site.url + path for path in routes), "--render=always", HEADING)
    assert sorted(item["h"] for item in items) == ["clock", "ids", "late", "naïve"], items
    assert not warnings(summary), summary


def test_signs_of_missing_content(lab: Lab) -> None:
    site = Site(lab, {"/api": Reply("Forbidden", status=403)})
    site.routes["/refused"] = page("app.innerHTML = (await (await fetch('/api')).json()).title")
    _, summary = crawl(lab, site.url + "/refused", "--render=always")
    assert warnings(summary) == {"render_request_failed", "render_blank"}, summary


def test_lists(lab: Lab) -> None:
    """Each list has four batches of five rows."""
    script = """
        let next = 0, isLoading = false;
        const batch = n => [0, 1, 2, 3, 4].map(i => `<p style="height: 200px">${5 * n + i}</p>`).join('');
        const append = () => { if (next < 4) app.insertAdjacentHTML('beforeend', batch(next++)); };
        append();"""
    footer = "<div id=app></div><div id=end></div><footer style='height: 4000px'></footer>"
    pane = "<div id=app style='height: 400px; overflow: auto'></div>"
    button = "<div id=list><div id=app></div></div><button id=more>More</button>"
    observed = "new IntersectionObserver(all => all.at(-1).isIntersecting && append()).observe(end)"
    scrolled = "app.onscroll = () => app.scrollTop + 410 > app.scrollHeight && append()"
    delayed = """more.onclick = () => {
          more.hidden = true;
          setTimeout(() => { append(); more.hidden = next === 4; }, 1200);
        }"""
    replacing = "more.onclick = () => { app.innerHTML = batch(next++); more.disabled = next === 4; }"
    recycling = """app.onscroll = () => {
          if (next < 4 && app.scrollTop + 410 > app.scrollHeight) app.innerHTML = batch(next++);
        }"""
    cases = [
        ("footer", page(script + observed, footer), {"scroll": "html"}, range(20), set()),
        ("pane", page(script + scrolled, pane), {"scroll": "html"}, range(20), set()),
        ("delayed", page(script + delayed, button), {"more": "#more"}, range(20), set()),
        ("replacing", page(script + replacing, button), {"more": "#more"}, range(20), set()),
        ("recycling", page(script + recycling, pane), {"scroll": "#app"}, range(15, 20), {"render_replaced"}),
        ("typo", page(script + delayed, button), {"more": "#mroe"}, range(5), {"render_no_button"}),
    ]
    site = Site(lab, {f"/{name}": reply for name, reply, *_ in cases})
    step = {"key": "list", "each": "css:p", "fields": {"n": {"css": "::text", "type": "int"}}}
    for name, _, action, rows, codes in cases:
        items, summary = crawl(
            lab, module(lab, f"{site.url}/{name}", step | {"render": {"actions": [action]}})
        )
        assert items == [{"n": n} for n in rows] and warnings(summary) == codes, (name, items, summary)


def test_same_site_and_resume(lab: Lab) -> None:
    """Chromium accepts Secure cookies from loopback addresses."""
    api = Site(lab, {"/show": lambda seen: Reply(f"<h1>{seen.headers['Cookie']}</h1>")}, "127.0.0.2")
    values = {"none": "; SameSite=None; Secure", "lax": "; SameSite=Lax", "strict": "; SameSite=Strict"}
    names = dict(zip(["Set-Cookie", "set-cookie", "SET-COOKIE"], values, strict=True))
    headers = {header: f"{name}=1{values[name]}" for header, name in names.items()}
    site = Site(lab, {})
    api.routes["/login"] = Reply(f"<a href={site.url}/next>Next</a>", headers=headers)
    site.routes["/"] = page(f"location = '{api.url}/login'")
    site.routes["/next"] = page(f"""
        await fetch('{api.url}/data', {{mode: 'no-cors', credentials: 'include'}});
        location = '{api.url}/show'""")
    step = {"key": "page", "render": "always", "follow": ["css:a"], "fields": {"h": "css:h1::text"}}
    flag = module(lab, site.url, step, options={"hosts": ["127.0.0.2"], "session": True})
    run(lab, "crawl", flag, *FAST, "--state=state", "-o", "items.jsonl", "--max-pages=1", code=4)
    assert not site.seen("/next")
    summary = json.loads(run(lab, "crawl", "--resume=state", "--max-pages=10", "--json").stdout)
    assert [seen.headers["Cookie"] for seen in api.seen("/data")] == ["none=1"]
    assert sorted(read_items(lab)[-1]["h"].split("; ")) == ["lax=1", "none=1"], read_items(lab)
    assert summary["rendered"] == 2, summary


def test_proxy_and_size_limit(lab: Lab) -> None:
    """Only the proxy knows the site's name."""
    script = """
        const size = url => fetch(url).then(r => r.text()).then(text => text.length, () => 'refused');
        app.innerHTML = `<h1>${await size('/small')} ${await size('/large')}</h1>`"""
    pages = {"/": page(script), "/small": Reply("x" * 1000), "/large": Reply("x" * 200_000)}
    proxy = Site(lab, {f"http://app.invalid{path}": reply for path, reply in pages.items()})
    flags = [f"--proxy={proxy.url}", "--set=download_config.max_response_size=100000"]
    [item], summary = crawl(lab, "http://app.invalid/", "--render=always", HEADING, *flags)
    assert item["h"] == "1000 refused" and warnings(summary) == {"render_request_failed"}, (item, summary)


def test_a_stand_in_is_judged_after_rendering(lab: Lab) -> None:
    text = "A sentence of the real page. " * 100
    loads = f"document.title = 'Tea'; document.body.innerHTML = '<h1>Tea</h1><p>{text}'"
    blocks = "document.body.innerHTML = '<div id=px-captcha>Hold</div>'; document.title = 'Robot Check'"
    pages = {
        "/loads": Reply(f"<title>Just a moment</title><body><script>{loads}</script>"),
        "/blocks": Reply(f"<title>Tea</title><body><script>{blocks}</script>"),
    }
    site = Site(lab, pages)
    items, _ = crawl(lab, *(site.url + path for path in pages), "--render=always", HEADING)
    found = {item["url"].removeprefix(site.url): (item.get("h"), item.get("error")) for item in items}
    assert found == {"/loads": ("Tea", None), "/blocks": (None, "stand_in")}
