"""Steps see what the browser shows, applications can be crawled, and actions act like a person."""

import os

import pytest
from Browser.scripted import (
    FAST,
    FULL,
    HEADING,
    Item,
    Lab,
    Reply,
    Route,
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

pytestmark = [pytest.mark.slow, pytest.mark.browser]

MARKDOWN = "--content=markdown"
MENU = "<nav>" + "Menu " * 100 + "</nav>"
NOTICE = "We could not take your order, because the warehouse is closed for its yearly count of goods. " * 2


def by_path(site: Site, items: list[Item], field: str) -> dict[str, object]:
    found = {item["url"].removeprefix(site.url): item.get(field) for item in items}
    assert len(found) == len(items), items
    return found


def shown(lab: Lab, url: str, *actions: Item) -> tuple[str, set[str]]:
    """The text of #app after the actions, and the warnings."""
    step = {"key": "page", "render": {"actions": list(actions)}, "fields": {"text": "css:#app"}}
    [item], summary = crawl(lab, module(lab, url, step))
    return item["text"], warnings(summary)


def test_nesting(lab: Lab) -> None:
    script = """
        for (const path of ['a a', 'p div', 'table div', 'table tr td', 'form form', 'h1 h2', 'select b']) {
          let parent = app.appendChild(document.createElement('section'));
          for (const name of path.split(' ')) parent = parent.appendChild(document.createElement(name));
          parent.append(path + ' <&>');
        }
        document.body.appendChild(document.createElement('style')).append('/* </style></section> */');"""
    site = Site(lab, {"/": page(script, "<div id=app></div><svg><a><text>drawn</text></a></svg><br>")})
    paths = ["a a", "p div", "table div", "table tr td", "form form", "h1 h2", "select b"]
    fields = {f"f{n}": "css:#app > section > " + path.replace(" ", " > ") for n, path in enumerate(paths)}
    fields["svg"] = "css:body > svg > a > text"
    [item], _ = crawl(lab, module(lab, site.url, {"key": "page", "render": "always", "fields": fields}))
    assert list(item.values()) == [path + " <&>" for path in paths] + ["drawn"], item


def test_fields_named_like_properties(lab: Lab) -> None:
    names = ["matches", "localName", "nodeType", "firstChild", "nextSibling", "style", "getAttribute"]
    form = "<form id=f>" + "".join(f"<input name={name}>" for name in names) + "<p>Inside</p></form>"
    body = f"<style>.off {{ display: none }}</style><div id=app>{form}<p class=off>After</p></div>"
    assert shown(lab, Site(lab, {"/": Reply(body)}).url, {"wait": "#app"}) == ("Inside After", set())


def test_hidden_text(lab: Lab) -> None:
    text = "The lamp has a brass foot and a linen shade, and comes with three metres of cable."
    body = f"""<style>.off {{ display: none }} .ghost {{ visibility: hidden }}</style><main><h1>Lamp</h1>
        <p>{text}</p><p class=off id=state>Discontinued.</p><p class=ghost>Saved.</p>
        <div class=off><p>{NOTICE}</p></div><p>{text}</p>
        <div role=tabpanel class=off><p>The shade can be washed by hand, in lukewarm water.</p></div>
        <h2><button aria-expanded=false aria-controls=bulb>Which bulb fits this lamp?</button></h2>
        <div id=bulb class=off><p>Any bulb with a small screw base fits, to forty watts.</p></div></main>"""
    cloaked = f"<style>div {{ display: none }}</style><div><h1>Cloaked</h1><p>{text}</p></div>"
    site = Site(lab, {"/": Reply(body), "/cloaked": Reply(cloaked)})
    flags = ["--render=always", MARKDOWN, "--select=state=css:#state"]
    items, _ = crawl(lab, site.url, site.url + "/cloaked", *flags)
    found = by_path(site, items, "markdown")
    assert all(part in str(found["/"]) for part in (text, "washed by hand", "forty watts")), found
    assert not any(part in str(found["/"]) for part in ("Discontinued", "Saved", "warehouse")), found
    assert text in str(found["/cloaked"]) and by_path(site, items, "state")["/"] == "Discontinued.", items


def check_frames(lab: Lab, *flags: str) -> None:
    partner = Site(lab, {"/": page("app.textContent = 'Partner rooms'")}, "127.0.0.2")
    partner.routes["/denied"] = Reply("<p>Denied", headers={"X-Frame-Options": "DENY"})
    stranger = Site(lab, {"/": Reply("<p>Advertisement")}, "127.0.0.3")
    frames = f"""<p>Our rooms</p><iframe src=/rooms/list></iframe><iframe src={partner.url}/></iframe>
        <iframe src=/missing></iframe><iframe src=/tracker width=1 height=1></iframe>
        <iframe src={partner.url}/denied></iframe>
        <iframe src={stranger.url}/ width=900 height=600></iframe>"""
    rooms = Reply("<a href=attic>Attic</a><iframe srcdoc='<p>Cellar'></iframe>")
    site = Site(lab, {"/": Reply(frames), "/rooms/list": rooms, "/tracker": Reply("Tracked")})
    fields = {"text": "css:body", "link": "css:[data-frame] a::attr(href)"}
    step = {"key": "page", "render": "always", "fields": fields}
    [item], summary = crawl(lab, module(lab, site.url, step, options={"hosts": ["127.0.0.2"]}), *flags)
    assert "".join(item["text"].split()) == "OurroomsAtticCellarPartnerrooms", item
    assert item["link"] == site.url + "/rooms/attic", item
    assert warnings(summary) == {"render_frame"}, summary


def test_frames(lab: Lab) -> None:
    check_frames(lab)


def test_frames_in_their_own_processes(lab: Lab) -> None:
    if not os.path.exists(FULL):
        raise Skip("chromium is not installed: run scripts/bootstrap --test")
    check_frames(lab, *browser(executable=FULL, memory_mb=4096))


def test_auto_recognizes_shells(lab: Lab) -> None:
    shells = {
        "spinner": "<main id=app><i class='icon spinner'></i></main>",
        "drawing": "<div id=app><div class=x1><svg><circle r=4 /></svg></div></div>",
        "template": "<p id=app>Price: {{ item.price }}</p>",
        "view": "<p id=app ng-view>Shop</p>",
    }
    fill = "app.outerHTML = '<h1>Filled</h1>'"
    site = Site(lab, {f"/{name}/page": page(fill, MENU + shell) for name, shell in shells.items()})
    items, _ = crawl(lab, *(site.url + path for path in site.routes), "--render=auto", HEADING)
    assert [item["h"] for item in items] == ["Filled"] * len(shells), items


def test_auto_never_yields_less(lab: Lab) -> None:
    rows = "".join(f"<tr><td>Bolt {n}<td>{n} mm" for n in range(12))
    table = f"<h1>Bolts</h1><table><tr><th>Name<th>Size{rows}</table><div id=app></div>"
    cut = "[...document.querySelectorAll('tr')].slice(11).forEach(row => row.remove());"
    article = f"<main><h1>Orders</h1><p>{NOTICE}</p></main><div id=app></div>"
    routes: dict[str, Route] = {
        "/paged/page": page(cut + "app.textContent = 'Showing 1 to 10 of 12 entries. Previous, next'", table),
        "/broken/page": page("document.body.innerHTML = '<p>Application error</p>'", article),
        "/leaving/page": page("location = 'about:blank'", article),
    }
    site = Site(lab, routes)
    items, summary = crawl(lab, *(site.url + path for path in routes), "--render=auto", MARKDOWN)
    found = {path: str(text) for path, text in by_path(site, items, "markdown").items()}
    assert found["/paged/page"].count("Bolt ") == 12, found
    assert "warehouse" in found["/broken/page"] and "warehouse" in found["/leaving/page"], found
    assert warnings(summary) == {"render_discarded", "render_failed"}, summary
    done = run(lab, "scrape", site.url + "/paged/page", "--allow-private", "--render=auto")
    assert done.stdout.count("Bolt ") == 12 and "scripts removed content" in done.stderr, done


def test_hash_routes(lab: Lab) -> None:
    script = """
        if (!location.hash) location.replace('#!/home');
        const links = ['#!/home', '#!/tea?id=1', '#!/tea?id=2', '#!/tea?id=2#price'];
        links.push('#/about', '#top', '/old');
        app.innerHTML = `<h1>${location.hash}</h1>` + links.map(l => `<a href="${l}">Go</a>`).join('');"""
    site = Site(lab, {"/app/": page(script), "/app": Reply(status=301, headers={"Location": "/app/"})})
    site.routes["/old"] = Reply(status=301, headers={"Location": "/app/#/archive"})
    routes = ["#!/home", "#!/tea?id=1", "#!/tea?id=2", "#/about", "#/archive", "#/seed"]
    expected = {"/app/" + route: route for route in routes} | dict.fromkeys(["/app/", "/app#/seed", "/old"])
    items, summary = crawl(lab, site.url + "/app#/seed", "--render=auto", HEADING)
    assert by_path(site, items, "h") == expected and not warnings(summary), (items, summary)
    assert by_path(site, items, "location")["/app/"] == site.url + "/app/#!/home", items
    items, _ = crawl(lab, site.url + "/app/#/one", site.url + "/app/#/two")
    assert [item["url"] for item in items] == [site.url + "/app/"], "without rendering, routes are one page"


def test_routes_survive_a_resume(lab: Lab) -> None:
    script = "app.innerHTML = `<h1>View${location.hash}</h1><a href=#/next>Next</a>`"
    site = Site(lab, {"/": page(script)})
    flags = ["--render=always", HEADING, "--state=state", "-o", "items.jsonl"]
    run(lab, "crawl", site.url, *FAST, *flags, "--max-pages=1", code=4)
    run(lab, "crawl", "--resume=state", "--max-pages=10")
    assert by_path(site, read_items(lab), "h") == {"/": "View", "/#/next": "View#/next"}, read_items(lab)


def test_script_redirects(lab: Lab) -> None:
    file = Reply("Timetable", "text/plain", headers={"Content-Disposition": "attachment"})
    routes: dict[str, Route] = {
        "/new": Reply("<h1>New</h1>"),
        "/stub": page("location.replace('/new')"),
        "/checked": page("await fetch('/api'); location = '/new'", NOTICE),
        "/lost": page("location = '/missing'"),
        "/to-file": page("location = '/a.txt'"),
        "/thanks": page("location = '/b.txt'", "<h1>Thanks</h1>" + NOTICE * 2),
        "/gate": page("document.cookie = 'pass=1'; location = '/inside'"),
    }
    site = Site(lab, routes | {"/api": data({}), "/a.txt": file, "/b.txt": file})
    site.routes["/inside"] = lambda seen: Reply(f"<h1>{seen.headers['Cookie']}</h1>")
    items, _ = crawl(lab, *(site.url + path for path in routes), "--render=always", HEADING)
    expected = dict.fromkeys(["/stub", "/checked", "/lost", "/to-file"], 302) | {"/missing": 404}
    expected |= dict.fromkeys(["/new", "/a.txt", "/thanks", "/b.txt", "/inside"], 200)
    assert by_path(site, items, "status") == expected, items
    assert by_path(site, items, "h")["/inside"] == "pass=1" and len(site.seen("/a.txt")) == 1, items
    assert "Timetable" in run(lab, "scrape", site.url + "/to-file", "--allow-private", "--render=auto").stdout


def test_a_redirect_keeps_web_storage_and_the_route(lab: Lab) -> None:
    routes: dict[str, Route] = {
        "/choose": page("sessionStorage.shop = 'Berlin'; location.replace('/stock')"),
        "/stock": page("app.innerHTML = `<h1>${sessionStorage.shop}</h1>`"),
        "/old/": Reply(status=301, headers={"Location": "/app/"}),
        "/app/": page("app.innerHTML = `<h1>${location.hash}</h1>`"),
    }
    site = Site(lab, routes)
    items, _ = crawl(lab, site.url + "/choose", site.url + "/old/#/guide", "--render=always", HEADING)
    assert {item.get("h") for item in items} == {"Berlin", "#/guide", None}, items


def test_a_consent_screen_hides_no_article(lab: Lab) -> None:
    article = f"<style>div {{ display: none }}</style><div><main><h1>Orders</h1><p>{NOTICE}</main></div>"
    site = Site(lab, {"/": Reply(article + "<p>We use cookies. <button>Accept</button>")})
    [item], _ = crawl(lab, site.url, "--render=always", MARKDOWN)
    assert "warehouse" in item["markdown"], item


def test_next_button(lab: Lab) -> None:
    """Each list has seven rows, three to a page."""
    script = """
        let first = 0;
        const numbers = () => [first, first + 1, first + 2].filter(n => n < 7);
        const rows = () => numbers().map(n => `<tr class=row><td>Pipe ${n}<td>In stock`).join('');
        const show = () => { draw(); pager.textContent = `From ${first + 1}`; };
        next.onclick = () => { first = advance(); show(); };"""
    stops = "const advance = () => first < 6 ? first + 3 : first;"
    table = "const draw = () => app.innerHTML = `<table><tr><th>Name<th>State${rows()}</table>`;"
    reused = """app.innerHTML = '<div class=row><b></b></div>'.repeat(3);
        const draw = () => [...app.children].forEach((row, index) =>
          first + index < 7 ? row.firstChild.textContent = `Pipe ${first + index}` : row.remove());"""
    variants = {
        "table": stops + table,
        "reused": stops + reused,
        "circular": "const advance = () => (first + 3) % 9;" + table,
    }
    body = "<div id=app></div><div id=pager></div><button id=next>Next</button>"
    site = Site(lab, {f"/{name}": page(f"{script}{own}show()", body) for name, own in variants.items()})
    render = {"actions": [{"more": "#next"}]}
    step = {"key": "list", "render": render, "each": "css:.row", "fields": {"name": "css:td, b"}}
    for name in variants:
        items, summary = crawl(lab, module(lab, f"{site.url}/{name}", step))
        assert items == [{"name": f"Pipe {n}"} for n in range(7)] and not warnings(summary), (name, items)


def test_next_button_with_two_lists(lab: Lab) -> None:
    """Only the larger list keeps its rows, so the loss of the other is reported."""
    script = """
        let first = 0;
        const rows = text => [0, 1, 2].map(n => `<li>${text} ${first + n}`).join('');
        const draw = () => {
          pipes.innerHTML = rows('Copper pipe of two metres, with a thread at each end, number');
          valves.innerHTML = rows('Brass ball valve, number');
        };
        next.onclick = () => { first = 3; draw(); next.remove(); };
        draw();"""
    body = "<ul id=pipes></ul><aside><ol id=valves></ol></aside><button id=next>Next</button>"
    render = {"actions": [{"more": "#next"}]}
    step = {"key": "list", "render": render, "each": "css:#pipes li", "fields": {"name": "css:::text"}}
    items, summary = crawl(lab, module(lab, Site(lab, {"/": page(script, body)}).url, step))
    assert [item["name"][-1] for item in items] == list("012345"), items
    assert warnings(summary) == {"render_replaced"}, summary


def test_typing(lab: Lab) -> None:
    script = """
        const note = text => app.textContent += text;
        box.onkeyup = event => note(event.isTrusted ? `${event.key}${event.keyCode},` : '[keyup]');
        day.onchange = () => note(` ${box.value} ${day.value}`);"""
    site = Site(lab, {"/": page(script, "<p id=app></p><input id=box value=old><input id=day type=date>")})
    day = {"fill": "#day", "value": "2024-02-29"}
    typed = shown(lab, site.url, {"fill": "#box", "value": "a7é"}, day)
    assert typed == ("a65,755,é0, a7é 2024-02-29", set())
    (lab.directory / "secrets").mkdir()
    (lab.directory / "secrets/word").write_text("xyz")
    assert shown(lab, site.url, {"fill": "#box", "value": "{{secret.word}}"}) == ("[keyup]", set())


def test_dialogs(lab: Lab) -> None:
    script = """
        sure.onclick = () => app.textContent = confirm('Sure?');
        ask.onclick = () => app.textContent = prompt('Name?') ?? 'nobody';"""
    site = Site(lab, {"/": page(script, "<p id=app></p><button id=sure>A</button><button id=ask>B</button>")})
    assert shown(lab, site.url, {"click": "#sure"}) == ("true", set())
    assert shown(lab, site.url, {"click": "#ask"}) == ("nobody", {"render_dialog"})


def test_new_tabs_and_downloads(lab: Lab) -> None:
    body = """<p id=app>Start</p><a id=link href=/result?link target=_blank>Link</a>
        <button id=script onclick="window.open('/result?script')">Script</button>
        <form method=post action=/result target=other><button id=form name=q value=1>Form</button></form>
        <button id=empty onclick="window.open()">Empty</button><a id=file href=/report>File</a>"""
    site = Site(lab, {"/": Reply(body), "/report": Reply("PK", "application/zip")})
    site.routes["/result"] = lambda seen: Reply(f"<p id=app>{seen.method} {seen.path} {seen.body.decode()}")
    expected: dict[str, tuple[str, set[str]]] = {
        "#link": ("GET /result?link", set()),
        "#script": ("GET /result?script", set()),
        "#form": ("POST /result q=1", set()),
        "#empty": ("Start", {"render_not_followed"}),
        "#file": ("Start", {"render_not_followed"}),
    }
    for selector, result in expected.items():
        assert (found := shown(lab, site.url, {"click": selector})) == result, (selector, found)


def test_a_frame_cannot_open_a_tab_for_its_page(lab: Lab) -> None:
    site = Site(lab, {})
    script = f"onmessage = () => window.open('{site.url}/forged')"
    other = Site(lab, {"/": page(script)}, "127.0.0.2")
    site.routes["/"] = Reply(f"<p id=app>Start</p><iframe src={other.url}/></iframe>")
    text, codes = shown(lab, site.url, {"evaluate": "frames[0].postMessage(1, '*')"})
    assert text == "Start" and codes <= {"render_not_followed"} and not site.seen("/forged"), (text, codes)


def test_a_sandboxed_frame_cannot_open_a_tab_for_its_page(lab: Lab) -> None:
    """Its URL has the page's origin, and its scripts do not."""
    frame = "<iframe sandbox='allow-scripts allow-popups' src=/upload></iframe>"
    script = "onmessage = () => { window.open('/forged'); parent.postMessage(1, '*'); }"
    routes: dict[str, Route] = {
        "/": page("onmessage = () => app.className = 'asked'", "<p id=app>Start</p>" + frame),
        "/upload": page(script),
    }
    site = Site(lab, routes)
    text, codes = shown(lab, site.url, {"evaluate": "frames[0].postMessage(1, '*')"}, {"wait": ".asked"})
    assert text == "Start" and codes <= {"render_not_followed"} and not site.seen("/forged"), (text, codes)


def test_fonts(lab: Lab) -> None:
    script = "await new FontFace('Own', 'url(/own.woff2)').load(); app.innerHTML = '<h1>Set</h1>'"
    site = Site(lab, {"/": page(script)})
    [item], summary = crawl(lab, site.url, "--render=always", HEADING)
    assert item["h"] == "Set" and not site.seen("/own.woff2") and not warnings(summary), (item, summary)
