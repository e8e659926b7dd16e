"""What a recrawl calls a change, and what it calls a failure."""

import json
import os
import random
import shutil
import signal

import pytest
from Content.sites import Reply, Site, links
from harness import Lab, Skip, wait_until
from Recrawl.recrawls import Crawl, changes

pytestmark = pytest.mark.upgrade

JSON, XML = "application/json", "application/xml"
TICK = "<i class=fa-check></i>"
OUTAGE = "<span role=img aria-label=Outage></span>"
NOTICE = "<h1>Back soon</h1><p>Our engineers are moving the catalogue to new machines."


def words(seed: object, count: int = 60) -> str:
    rng = random.Random(str(seed))
    return " ".join("".join(rng.choices("aeioulmnrst", k=7)) for _ in range(count))


def page(main: str, around: str = "") -> Reply:
    return Reply(f"<!doctype html><title>Shop</title><body>{around}<main>{main}</main>")


def product(name: str, price: int = 20, more: str = "") -> str:
    paragraphs = "".join(f"<p>{words((name, number))}.</p>" for number in range(4))
    return f"<div><div><h1>{name}</h1><span>{price} EUR</span></div><div>{paragraphs}{more}</div></div>"


def serve(lab: Lab, pages: dict[str, Reply]) -> Site:
    return Site(lab, pages | {"/": links(*pages)})


def changed(*paths: str) -> list[tuple[str, str]]:
    return sorted(("changed", path) for path in paths)


def noisy(run: int) -> dict[str, Reply]:
    """Pages that a reader would call the same in both runs."""
    token, text = os.urandom(12).hex(), product("lamp")
    members = [("a", {"x": 1, "y": "é"}), ("b", [1, 2]), ("generated_at", f"2026-01-0{run}")]
    if run == 2:
        members = [*reversed(members[1:]), ("a", {"y": "é", "x": 1})]
    entry = "<entry><title>Open</title><updated>2026-01-01</updated></entry>"
    return {
        "/json": Reply(json.dumps(dict(members), indent=run, ensure_ascii=run == 1), JSON),
        "/atom": Reply(f"<feed><!-- {token} --><updated>2026-01-0{run}</updated>{entry}</feed>", XML),
        "/rss": Reply(f"<rss><channel><lastBuildDate>{run}</lastBuildDate><item/></channel></rss>", XML),
        "/built": page(text + f"<p>Generated on Tue Jan {run} 2026 10:0{run}:00 by a tool"),
        "/signed": page(text + f'<a href="mailto:a?body=b&token={token[:6]}">Mail</a><img src="a?v={run}">'),
        "/fragment": page(text + f'<a href="/#{token[:5]}">Home</a><img src="logo.{token}.png">'),
        "/hidden": page(text + f'<input type=hidden value="{token}"><script>"{token}"</script>'),
        "/coloured": page(text + ["<pre>a b\n  c</pre>", "<pre><b>a</b> b\n <b> c</b></pre>"][run - 1]),
        "/around": page(text, f"<nav>{token}</nav>"),
        "/left-out": page(text, f"<footer><pre>{'make ' * run}</pre></footer>"),
        "/neighbour": page(text + f'<nav><a href="mailto:{token}@example.org">Next: {token}</a></nav>'),
        "/age": page(f"<p>Opened <b>{['21 seconds', 'about an hour'][run - 1]}</b> ago by Ann</p>{text}"),
        "/alter": page(f"<p>Geändert vor {run + 1} Tagen</p>{text}"),
        "/ticket": Reply(f'<div id=main><div class=nav><a href="mailto:{token}@a.test">Next</a></div>{text}'),
        "/posted": page(f"<p>张三 <time datetime=2026-01-05>{run + 1}天前</time></p>{text}"),
        "/no-main": Reply(f"<body>{text}<div class=footer>{token}</div>"),
    }


def edited(run: int) -> dict[str, Reply]:
    """Pages with one small edit."""
    return {
        "/price": page(product("kettle", 20 + run)),
        "/bare-price": Reply("<body><nav>Home</nav>" + product("kettle", 20 + run)),
        "/button": page(product("pan") + f"<button>{['Buy', 'Sold out'][run - 1]}</button>"),
        "/target": page(product("pot", more=f'<a href="mailto:sales{run}@example.org">Write</a>')),
        "/year": page(product("mill", more=f"<p>Built in 192{run}. It generated {run}00 kWh.")),
        "/feed": Reply(f"1,https://shop.test/1?utm_source=feed,{run}9.99", "text/csv"),
        "/file": page(product("jar", more=f'<p><a href="mailto:a?file=installer-{run}.0-linux.tar.gz">Get')),
        "/photo": page(product("cup", more=f'<img src="/image?url=%2Fcup{run}.png&w=64">')),
        "/struck": page(product("tin", more=["<p>19.99", "<p><del>19.99</del>"][run - 1])),
        "/styled": page(product("urn", more=["<p><b>8", "<p><b class=line-through>8"][run - 1])),
        "/other": page(product("vat", more=["<p><s>8</s> 9", "<p>8 <s>9</s>"][run - 1])),
        "/power": page(product("jug", more=["<p>106", "<p>10<sup>6</sup>"][run - 1])),
        "/indent": page(product("lid", more=f"<pre>if a:\n  b\n{'  ' * (run - 1)}c</pre>")),
        "/icon": page(product("pin", more=f"<p><span role=img aria-label={['Up', 'Down'][run - 1]}></span>")),
        "/ticked": page(product("peg", more=f"<p><input type=checkbox {['', 'checked'][run - 1]}> Paid")),
        "/moved": page(product("cap", more=f"<table><tr>{'<td>' * run}{TICK}{'<td>' * (3 - run)}</table>")),
        "/row": page(product("mat", more=["<p>A <s>8</s><p>B 8", "<p>A 8<p>B <s>8</s>"][run - 1])),
        "/block": page(product("rug", more=[f"<p>A {OUTAGE}<p>B", f"<p>A<p>{OUTAGE} B"][run - 1])),
        "/lines": page(product("bin", more=["<pre>cd a\nrm b</pre>", "<pre>cd a rm b</pre>"][run - 1])),
        "/nested": page(product("can", more=["<pre>a\n  b\nc</pre>", "<pre>a\nb\n  c</pre>"][run - 1])),
        "/video": page(product("fan", more=f"<video src=take{run}.mp4></video>")),
        "/submit": page(product("box", more=f"<input type=submit value={['Buy', 'Sold'][run - 1]}>")),
        "/heading": Reply(f"<div><header><h1>Bowl</h1><b>{run}9.99</b></header><p>{words('bowl')}</div>"),
        "/help": page(f"<h1>Paying by card</h1>The fee is {run} EUR. If the payment fails, try again later."),
        "/contents": page(f'<nav><a href="mailto:a">Chapter {run}</a></nav>'),
        "/history": page(product("hat", more=f"<p>The firm was founded {run}0 years ago.")),
        "/prose": page(product("fez", more=f"<p>{words('fez')} left {run + 1} days ago and {words('sea')}")),
        "/output": page(product("tie", more=f"<pre>Created {run + 1} days ago</pre>")),
        "/deadline": page(product("tea", more=f"<p>截止日期：5月1{run}日前")),
        "/fee": page(product("spa", more=f"<table><tr><td>{run}日前<td>50%</table>")),
        "/notice": page(product("inn", more=f"<p>キャンセルは{run}日前まで無料です。")),
        "/wrapped": Reply("<div id=main><div class=nav>" + product("fig", 20 + run, f"<p>{words('fig')}")),
        "/tables": page(product("oak", more=f"<p>El taller hace {run + 1} mesas")),
        "/duration": page(product("pie", more=f"<p>Bake for {run}0 minutes")),
        "/order": Reply(json.dumps([run, 3 - run]), JSON),
        "/entry": Reply(f'<feed><entry><link rel="{run}"/></entry></feed>', XML),
    }


def test_a_change_is_what_a_reader_would_call_one(lab: Lab) -> None:
    site = serve(lab, noisy(1) | edited(1))
    plain = Crawl(lab, site.url, "--changes")
    content = Crawl(lab, site.url, "--changes", "--content", "markdown", name="content")
    assert len(plain.run()) == len(content.run()) == len(site.pages)
    site.pages |= noisy(2) | edited(2)
    for crawl in (plain, content):
        assert changes(crawl.run()) == changed(*edited(2)), changes(crawl.items)
        assert "history_upgraded" not in crawl.warnings


def test_ignore_rules(lab: Lab) -> None:
    def pages(run: int, price: int) -> dict[str, Reply]:
        return {
            "/a": page(product("a", price, f"<p class=stock>{run} left</p><p>{run} people are looking")),
            "/b": Reply(json.dumps({"id": f"r{run}", "price": price}), JSON),
        }

    site = serve(lab, pages(1, 5))
    rules = ["--ignore-selector", ".stock", "--ignore-pattern", r"\d+ people", "--ignore-pattern", r"r\d"]
    crawl = Crawl(lab, site.url, *rules)
    assert len(crawl.run()) == 3
    site.pages |= pages(2, 5)
    assert crawl.run() == []
    site.pages |= pages(3, 6)
    assert changes(crawl.run()) == changed("/a", "/b")
    for flags in (["--ignore-selector", "a["], ["--ignore-pattern", "("], ["--select", "a=css:a"]):
        crawl.run(*flags, code=2)
        assert "--ignore-" in crawl.log


def test_identical_bytes_hide_no_other_change(lab: Lab) -> None:
    text = page(product("kettle", more="<p>Café<p class=stock>5 left<a href=/deep>More</a>")).body
    site = serve(lab, {"/same": Reply(text), "/charset": Reply(text), "/robots": Reply(text)})
    site.pages["/deep"] = page(product("deep", more="<a href=/deeper>More</a>"))
    site.pages["/deeper"] = page(product("deeper"))
    crawl = Crawl(lab, site.url, "--changes")
    crawl.arguments = [each for each in crawl.arguments if each not in ("--robots", "ignore")]
    assert len(crawl.run("--depth", "2")) == 5
    assert crawl.run("--depth", "2") == []
    # Only an unchanged page leads to it.
    assert changes(crawl.run()) == [("new", "/deeper")]
    site.pages["/charset"] = Reply(text, "text/html; charset=koi8-r")
    site.pages["/robots"] = Reply(text, headers={"X-Robots-Tag": "noindex"})
    assert changes(crawl.run()) == [("changed", "/charset"), ("removed", "/robots")]
    assert changes(crawl.run("--ignore-selector", ".stock")) == changed("/same", "/charset")


def test_fields_are_compared_by_their_meaning(lab: Lab) -> None:
    def body(run: int, photo: str) -> Reply:
        size = {"w": 1, "h": 2} if run == 1 else {"h": 2, "w": 1}
        item = {
            "size": size,
            "photo": f"https://cdn.test/{photo}?X-Amz-Signature={run}",
            "note": f"{run} views",
        }
        return Reply(json.dumps(item), JSON)

    site = Site(lab, {"/": body(1, "a")})
    step = {"key": "item", "fields": {name: f"json:$.{name}" for name in ("size", "photo", "note")}}
    module = {"name": "api", "start": [site.url], "changes": True, "ignore_patterns": [r"\d+ views"]}
    crawl = Crawl(lab, module=module | {"nodes": [step]})
    assert len(crawl.run()) == 1
    site.pages["/"] = body(2, "a")
    assert crawl.run() == []
    site.pages["/"] = body(3, "b")
    assert [item["change"] for item in crawl.run()] == ["changed"]


def shop_crawls(lab: Lab, site: Site) -> list[Crawl]:
    """A site crawl, and a module with one item for each product page."""
    fields = {"url": {"value": "{{page.url}}"}, "name": {"css": "h1::text", "default": ""}}
    steps = [{"key": "home", "follow": [{"css": "a", "to": "product"}]}, {"key": "product", "fields": fields}]
    module = {"name": "shop", "start": [site.url], "changes": True, "nodes": steps}
    return [Crawl(lab, site.url, "--changes", "--content", "text"), Crawl(lab, module=module, name="module")]


def test_a_failure_is_no_change(lab: Lab) -> None:
    failures = {
        "/empty": Reply(""),
        "/spaces": Reply(" \n"),
        "/shell": Reply("<title>Shop</title><div id=app></div>"),
        "/crash": page("<h1>Oops</h1>Application error: a client-side exception has occurred"),
        "/login": page("<h1>Sign in</h1><form><input type=password></form>"),
        "/graphql": Reply('{"data": null, "errors": [{"message": "timeout"}]}', JSON),
        "/challenge": Reply("<h1>One moment</h1>", status=202, headers={"x-amzn-waf-action": "challenge"}),
    }
    healthy = {path: page(product(path)) for path in failures}
    site = serve(lab, healthy)
    crawls = shop_crawls(lab, site)
    assert [len(crawl.run()) for crawl in crawls] == [8, 7]
    site.pages |= failures
    for crawl in [*crawls, crawls[1]]:
        assert crawl.run() == [], changes(crawl.items)
        assert [each["count"] for each in crawl.summary["warnings"] if each["code"] == "page_suspect"] == [6]
        assert "stand_in" in crawl.warnings
    site.pages |= healthy
    assert [crawl.run() for crawl in crawls] == [[], []]
    site.pages |= {"/empty": failures["/empty"], "/crash": Reply(status=410)}
    assert changes(crawls[0].run("--confirm-removals")) == [("changed", "/empty"), ("removed", "/crash")]
    assert crawls[0].run() == [] and "page_suspect" not in crawls[0].warnings


@pytest.mark.variants
def test_many_pages_with_one_text_are_withheld(lab: Lab) -> None:
    healthy = {f"/{number}": page(product(f"item {number}")) for number in range(8)}
    site = serve(lab, healthy)
    crawls = shop_crawls(lab, site)
    assert all([crawl.run() for crawl in crawls])
    site.pages |= {path: page(f"{NOTICE} Reference 8812{path[1]}") for path in healthy}
    site.pages["/0"] = page("<h1>Moved</h1>" + words("new"))
    for crawl in crawls:
        assert changes(crawl.run()) == changed("/0") and "changes_withheld" in crawl.warnings
    # The last pages to recover are too few for the rule, and are still withheld.
    site.pages |= {path: healthy[path] for path in list(healthy)[2:]}
    for crawl in crawls:
        assert crawl.run() == [] and "changes_withheld" in crawl.warnings
    assert changes(crawls[0].run("--confirm-removals")) == changed("/1")

    # Two pages are not many, and a pass that ends at a limit writes them too.
    site.pages |= dict.fromkeys(["/2", "/3"], page("<h1>Discontinued</h1>"))
    site.pages["/7"] = links("/more", "/again")
    assert set(changed("/2", "/3")) <= set(changes(crawls[0].run("--max-pages", "9", code=None)))
    assert "removed" not in {item["change"] for item in crawls[0].items}


def test_a_withheld_page_keeps_its_markdown_file(lab: Lab) -> None:
    healthy = {f"/{number}": page(product(f"item {number}")) for number in range(9)}
    site, directory = serve(lab, healthy), lab.directory / "pages"
    crawl = Crawl(lab, site.url, "--changes", "--markdown-dir", directory)

    def files() -> dict[str, str]:
        return {"/" + path.stem: path.read_text() for path in directory.rglob("*") if path.is_file()}

    crawl.run()
    before = files()
    site.pages |= dict.fromkeys(healthy, page(NOTICE)) | {
        "/0": page(product("item 0", more="<p>It now comes with a longer cable.")),
        "/1": page("<h1>Moved</h1><p>" + words("new")),
        "/2": page("<h1>Oops</h1><p>Application error: a client-side exception has occurred"),
        "/3": page("<h1>Sign in</h1><p>Your session has ended.<form><input type=password></form>"),
    }
    assert changes(crawl.run()) == changed("/0", "/1")
    after = files()
    assert after.keys() == before.keys(), after
    assert {key for key in after if after[key] != before[key]} == {"/0", "/1"}
    for item in crawl.items:
        assert item["markdown"] in (directory / item["markdown_path"]).read_text(), item
    assert len(crawl.run("--confirm-removals")) == 7
    assert "Application error" in files()["/2"] and "engineers" in files()["/4"]


@pytest.mark.slow
def test_a_continuous_crawl_withholds_one_text(lab: Lab) -> None:
    healthy = {f"/{number}": page(product(f"item {number}")) for number in range(8)}
    site = serve(lab, healthy)
    crawl = Crawl(lab, site.url, "--revisit", "2s..2s")
    process = crawl.start()
    wait_until("the first reading", lambda: len(crawl.items) == 9)
    site.pages |= dict.fromkeys(healthy, page(NOTICE))
    wait_until("the warning", lambda: "changes_withheld" in crawl.log)
    site.pages |= healthy | {"/0": page(words("new"))}
    wait_until("the replaced page", lambda: ("changed", "/0") in changes(crawl.items))
    process.send_signal(signal.SIGTERM)
    process.wait(60)
    assert changes(crawl.items[9:]) == changed("/0")


@pytest.mark.slow
def test_a_failed_data_request_is_no_change(lab: Lab) -> None:
    if not shutil.which("chromium-headless-shell"):
        raise Skip("chromium-headless-shell is not installed: run scripts/bootstrap --test")
    script = "fetch('/price').then(r => r.json()).then(n => price.textContent = n)"
    site = Site(lab, {"/": page(product("kettle") + f"<p id=price></p><script>{script}</script>")})
    crawl, seen = Crawl(lab, site.url, "--changes", "--render", "always"), []
    for reply in (Reply("1", JSON), Reply(status=403), Reply("1", JSON), Reply("2", JSON)):
        site.pages["/price"] = reply
        seen.append([item["change"] for item in crawl.run()])
    assert seen == [["new"], [], [], ["changed"]], seen


@pytest.mark.slow
def test_the_history_of_the_last_release(lab: Lab) -> None:
    if not (released := lab.options.released):
        raise Skip("it needs --released")
    site = serve(
        lab,
        {
            "/same": page(product("a")),
            "/price": page(product("b")),
            "/json": Reply("{}", JSON),
            "/neighbour": page(product("c") + "<nav>Next</nav>"),
            "/age": page(product("d") + "<p>Opened 3 days ago"),
        },
    )
    plain = Crawl(lab, site.url, "--changes")
    selected = Crawl(lab, site.url, "--changes", "--select", "price=css:span::text", name="selected")
    current, lab.binary = lab.binary, released
    assert len(plain.run()) == len(selected.run()) == 6
    lab.binary, site.pages["/price"] = current, page(product("b", 15))
    assert changes(plain.run()) == changed("/price") and plain.warnings == {"history_upgraded"}
    assert changes(selected.run()) == changed("/price") and "definition_changed" not in selected.warnings
    for crawl in (plain, selected):
        assert crawl.run() == [] and "history_upgraded" not in crawl.warnings
