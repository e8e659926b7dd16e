"""Publishers' usage preferences."""

import io
import json
import random
import socket
import zipfile
import zlib
from itertools import pairwise

import pytest
from Publishers.support import (
    FAST,
    RENDER,
    Lab,
    Origin,
    Reply,
    archive,
    crawl,
    data,
    files_in,
    links,
    module_file,
    read_items,
    redirect,
    require_browser,
    run,
    site_module,
    text,
    wait_until,
    warnings,
)

TDMREP = "/.well-known/tdmrep.json"
TRAIN = ("--purpose", "ai-train")
NO_TRAINING = {"Content-Usage": "train-ai=n"}


def page(title: str, more: str = "", **options) -> Reply:
    return Reply(f"<!doctype html><title>{title}</title>{more}<h1>{title}</h1><p>Text", **options)


def meta(value: int) -> str:
    return f'<meta name="TDM-Reservation" content="{value}">'


def publisher(lab: Lab) -> Origin:
    """All that is reserved against training, and nothing else, has the word SECRET."""
    pages = {
        "/usage/a": page("SECRET", '<a href="/behind">Link</a>'),
        "/usage/open/a": page("Longer path"),
        "/signal/a": page("SECRET"),
        "/header": page("SECRET", headers=NO_TRAINING),
        "/signal-header": page("SECRET", headers={"Content-Signal": "ai-train=no, ai-input=yes"}),
        "/usage/not-lifted": page("SECRET", headers={"Content-Usage": "train-ai=y"}),
        "/tdm/a": page("SECRET"),
        "/tdm/free": page("First match"),
        "/tdm/lifted": page("Header over file", headers={"tdm-reservation": "0"}),
        "/tdm/invalid": page("SECRET", headers={"tdm-reservation": "2"}),
        "/meta": page("SECRET", meta(1), headers={"tdm-reservation": "0"}),
        "/meta-16": Reply(f"{meta(1)}<title>SECRET</title>".encode("utf-16"), "text/html"),
        "/meta-lifted": page("HTML over header", meta(0), headers={"tdm-reservation": "1"}),
        "/malformed": page("Malformed", headers={"Content-Usage": "Train-AI=n"}),
        "/no-search": page("Not for search", headers={"Content-Usage": "search=n, future=y"}),
        "/error": page("SECRET", status=404, headers=NO_TRAINING),
        "/usage/moved": Reply("SECRET", status=302, headers={"Location": "/target"}),
        "/free.pdf": Reply(b"%PDF-1.4 free", "application/pdf"),
        "/header.pdf": Reply(b"%PDF-1.4 SECRET", "application/pdf", headers=NO_TRAINING),
        "/tdm/a.pdf": Reply(b"%PDF-1.4 SECRET", "application/pdf"),
    }
    robots = "User-agent: *\nContent-Usage: /usage/ train-ai=n\nContent-Usage: /usage/open/ train-ai=y\n"
    robots += "Content-Signal: /signal/ search=yes, ai-train=no\nDisallow: /*.json$\n"
    rules = [{"location": "/tdm/free", "tdm-reservation": 0}, {"location": "/tdm/", "tdm-reservation": 1}]
    rest = {
        "/behind": page("Behind"),
        "/target": page("Target"),
        "/robots.txt": text(robots),
        TDMREP: data(rules),
    }
    return Origin(lab, {"/": links(*pages), **pages, **rest})


@pytest.mark.publishers
def test_reserved_content_reaches_no_item_file_or_archive(lab: Lab) -> None:
    site = publisher(lab)
    outputs = ("--content=markdown", "--save=files", "--save-type=pdf,html", "-o", "pages.warc.gz")
    items, summary = crawl(lab, site, *TRAIN, *outputs, "--state=state", "--concurrency=4")
    kept = {"/", "/usage/open/a", "/tdm/free", "/tdm/lifted", "/meta-lifted", "/malformed", "/no-search"}
    kept |= {"/free.pdf", "/behind", "/target"}
    assert set(items) == kept | {"/error", "/usage/moved"}, set(items) ^ kept
    assert warnings(summary)["usage_reserved"] == 11 and warnings(summary)["usage_malformed"] == 2, summary
    saved = [(lab.directory / "files" / name).read_bytes() for name in files_in(lab.directory / "files")]
    assert len(saved) == len(kept)
    for content in [json.dumps(items).encode(), archive(lab), *saved]:
        assert b"SECRET" not in content.replace(b"\0", b"")
    assert b"Longer path" in archive(lab) and b"Content-Signal: /signal/" in archive(lab)
    assert site.paths.count("/robots.txt") == site.paths.count(TDMREP) == 1
    assert items["/"]["_mocra_usage"] == {"purposes": ["ai-train"], "signals": []}
    assert items["/no-search"]["_mocra_usage"]["signals"] == [
        {"signal": "Content-Usage", "source": "header", "value": "search=n, future=y"}
    ]
    for path, rule in [
        ("/usage/a", 'robots.txt "Content-Usage: /usage/ train-ai=n"'),
        ("/tdm/a.pdf", 'tdmrep.json "tdm-reservation: /tdm/ 1"'),
        ("/meta", 'the meta element "tdm-reservation: 1"'),
    ]:
        answer = run(lab, "why", site.url + path, "--state=state").stdout
        assert f"withheld: reserved against ai-train by {rule}" in answer, answer


@pytest.mark.slow
@pytest.mark.publishers
def test_each_purpose_has_its_own_labels(lab: Lab) -> None:
    site = publisher(lab)
    items, summary = crawl(lab, site, "--purpose=search", "--no-state")
    assert "/no-search" not in items and warnings(summary)["usage_reserved"] == 1 and TDMREP not in site.paths
    items, _ = crawl(lab, site, "--purpose=ai-input", "--no-state", "--robots=ignore")
    assert {"/header", "/signal-header", "/no-search"} <= set(items) and not {"/tdm/a", "/meta"} & set(items)
    assert "accepted" in run(lab, "crawl", site.url, "--purpose=training", code=2).stderr


@pytest.mark.slow
@pytest.mark.publishers
def test_a_site_that_reserves_everything_is_not_fetched(lab: Lab) -> None:
    rules = text("User-agent: *\nContent-Signal: search=yes,ai-train=no\nAllow: /\n")
    other = Origin(lab, {"/rules": rules}, "127.0.0.2")
    site = Origin(lab, {"/robots.txt": redirect(f"{other.url}/rules"), "/": page("SECRET")})
    for mode in ("obey", "ignore"):
        site.requests.clear()
        items, summary = crawl(lab, site, *TRAIN, "--robots", mode, "--state=state", code=1)
        assert not items and site.paths == ["/robots.txt"] and warnings(summary) == {"usage_reserved": 1}
    assert "not fetched" in run(lab, "why", site.url + "/", "--state=state").stdout


@pytest.mark.slow
@pytest.mark.publishers
def test_the_files_keep_the_delay_and_use_no_page_budget(lab: Lab) -> None:
    pages = {TDMREP: redirect("/rules.json"), "/rules.json": data([]), "/": links("/a", "/b"), "/a": links()}
    site = Origin(lab, pages)
    items, _ = crawl(lab, site, *TRAIN, "--delay=300", "--max-pages=2", code=4)
    assert site.paths == ["/robots.txt", TDMREP, "/rules.json", "/", "/a"] and len(items) == 2
    # The server's clock sees a request a little after it has left.
    assert all(after.at - before.at > 0.2 for before, after in pairwise(site.seen)), site.seen


@pytest.mark.slow
@pytest.mark.publishers
def test_hosts_whose_files_redirect_to_each_other(lab: Lab) -> None:
    first, second = (Origin(lab, {"/": links()}, f"127.0.0.{n}") for n in (1, 2))
    first.pages[TDMREP], second.pages[TDMREP] = redirect(second.url + TDMREP), redirect(first.url + TDMREP)
    items, _ = crawl(lab, first, second.url + "/", *TRAIN, "--delay=50")
    assert len(items) == 2


@pytest.mark.slow
@pytest.mark.publishers
def test_unreadable_files(lab: Lab) -> None:
    site = Origin(lab, {TDMREP: Reply(status=500), "/": page("Home")})
    flags = (*TRAIN, "--state=state", "--set=crawler.request_max_retries=1")
    items, summary = crawl(lab, site, *flags, code=1)
    assert not items and "/" not in site.paths and site.paths.count(TDMREP) == 2, site.paths
    assert summary["ledger"]["dead"] == 1 and "usage_unknown" in warnings(summary), summary
    items, summary = crawl(lab, site, *flags, "--set=usage.require_files=false")
    assert set(items) == {"/"} and warnings(summary) == {"usage_file_ignored": 1}
    rule = {"location": "/", "tdm-reservation": 1}
    for reply, expected in [
        (page("A page for any path"), {}),
        (Reply('[{"location": "/",', "application/json"), {"usage_malformed": 1}),
        (Reply(json.dumps([rule]).encode("utf-8-sig"), "application/json"), {"usage_reserved": 1}),
        (data(rule), {"usage_reserved": 1}),
    ]:
        site.pages[TDMREP] = reply
        assert warnings(crawl(lab, site, *TRAIN, "--no-state")[1]) == expected, reply


@pytest.mark.slow
@pytest.mark.publishers
def test_sitemaps_and_dead_hosts(lab: Lab) -> None:
    site = Origin(lab, {"/": page("SECRET"), "/open/a": page("Open"), "/closed": page("SECRET")})
    site.pages["/robots.txt"] = text(
        "User-agent: *\nContent-Usage: train-ai=n\nContent-Usage: /open/ train-ai=y"
    )
    entries = "".join(f"<url><loc>{site.url}{path}</loc></url>" for path in ("/open/a", "/closed"))
    site.pages["/sitemap.xml"] = Reply(f"<urlset>{entries}</urlset>", "application/xml")
    items, _ = crawl(lab, site, *TRAIN, "--sitemap", "--no-state")
    assert set(items) == {"/sitemap.xml", "/open/a"}, items
    unused = lab.enter_context(socket.socket())
    unused.bind(("127.0.0.3", 0))
    dead = f"http://127.0.0.3:{unused.getsockname()[1]}/"
    items, summary = crawl(
        lab, site, dead, *TRAIN, "--robots=ignore", "--no-state", "--set=crawler.request_max_retries=0"
    )
    assert items[dead]["error"] == "connect" and "usage_unknown" not in warnings(summary), (items, summary)


@pytest.mark.slow
@pytest.mark.publishers
def test_lists_and_file_fields_report_the_rule(lab: Lab) -> None:
    site = publisher(lab)
    (lab.directory / "urls.txt").write_text(
        "".join(f"{site.url}{path}\n" for path in ("/usage/a", "/meta", "/behind"))
    )
    run(lab, "crawl", "--from=urls.txt", "--list", *FAST, *TRAIN, "-o", "rows.jsonl")
    rows = sorted(read_items(lab.directory / "rows.jsonl"), key=lambda row: row["input_line"])
    assert [row.get("error") for row in rows] == ["robots", "robots", None] and "SECRET" not in str(rows), (
        rows
    )
    assert "Content-Usage: /usage/ train-ai=n" in rows[0]["message"] and "/usage/a" not in site.paths

    site.pages["/shop"] = page(
        "Shop", '<a href="/header.pdf"></a><a href="/free.pdf"></a>', headers={"Content-Usage": "train-ai=y"}
    )
    step = {"key": "page", "fields": {"files": {"css": "a", "type": "list", "of": "file"}}}
    declared = {"name": "shop", "start": [site.url + "/shop", site.url + "/header"], "nodes": [step]}
    module = module_file(lab, declared | {"files_dir": "files", "options": {"purpose": "ai-train"}})
    run(lab, "crawl", module, *FAST, "-o", "shop.jsonl")
    (item,) = read_items(lab.directory / "shop.jsonl")
    assert "reserved against ai-train" in item["files"][0]["message"] and "path" in item["files"][1], item
    assert item["_mocra_usage"]["signals"][0]["value"] == "train-ai=y"
    assert len(files_in(lab.directory / "files")) == 1


@pytest.mark.slow
@pytest.mark.publishers
def test_a_recrawl_with_a_new_purpose_reads_pages_again(lab: Lab) -> None:
    site = Origin(lab, {"/": page("SECRET", meta(1), headers={"ETag": '"1"'})})
    run(lab, "crawl", site.url, *FAST, "--changes", "-o", "first.jsonl")
    run(lab, "crawl", site.url, *FAST, "--changes", *TRAIN, "-o", "second.jsonl")
    assert "If-None-Match" not in site.seen[-1].headers and not read_items(lab.directory / "second.jsonl")


@pytest.mark.slow
@pytest.mark.browser
def test_browser_loads_no_reserved_content(lab: Lab) -> None:
    require_browser()
    other = Origin(
        lab, {"/frame": page("SECRET"), TDMREP: data([{"location": "/", "tdm-reservation": 1}])}, "127.0.0.2"
    )
    script = "for (const path of ['/closed', '/open']) fetch(path).then(r => r.json()).then("
    script += "v => document.body.append(v), () => {})"
    late = "document.head.append(Object.assign(document.createElement('meta'),"
    late += " {name: 'tdm-reservation', content: 1}))"
    app = f'<a href="/late"></a><a href="/meta"></a><iframe src="{other.url}/frame"></iframe>'
    app += '<script src="/app.js"></script>'
    pages = {"/": page("App", app), "/app.js": Reply(script, "text/javascript", headers=NO_TRAINING)}
    pages |= {"/closed": data("SECRET", headers=NO_TRAINING), "/open": data("Loaded")}
    pages |= {
        "/late": page("Late", f"<script>{late}</script>"),
        "/meta": page("SECRET", meta(1) + "<script>fetch('/never')</script>"),
    }
    site = Origin(lab, pages)
    items, summary = crawl(
        lab, site, *TRAIN, *RENDER, "--content=text", "--whole-page", "-o", "pages.warc.gz"
    )
    assert set(items) == {"/"} and "Loaded" in str(items) and "SECRET" not in str(items), items
    assert b"SECRET" not in archive(lab) and b"Loaded" in archive(lab) and "/never" not in site.paths
    assert warnings(summary)["usage_reserved"] == 2 and "render_request_failed" in warnings(summary), summary


@pytest.mark.publishers
def test_callers_of_a_node_cannot_lift_the_purpose(lab: Lab) -> None:
    site = publisher(lab)
    site.pages["/"].body += "<h1>Home</h1>"
    site.pages["/part"] = page("SECRET", status=206)
    module = site_module("pages", site.url + "/", options={"purpose": ["search"], "robots": "ignore"})
    config = {"usage": {"purpose": "ai-train"}, "api": {"scrape": True}, "politeness": {"robots": "obey"}}
    node = lab.node("n1", config | {"modules": [module]}).start()
    for path in ("/usage/a", "/header", "/tdm/a", "/meta"):
        refused = node.request("POST", "/v2/scrape", {"url": site.url + path, "purpose": "search"})
        assert (refused.status, refused.body["code"]) == (403, "usage_reserved"), refused
    part = node.request("POST", "/v2/scrape", {"url": site.url + "/part", "headers": {"Range": "bytes=90-"}})
    assert part.status == 422 and "SECRET" not in str(part.body), part
    document = node.post("/v2/scrape", {"url": site.url + "/usage/open/a"})["data"]
    assert document["_mocra_usage"]["signals"][0]["path"] == "/usage/open/"
    assert site.paths.count("/robots.txt") == site.paths.count(TDMREP) == 1, "runs share the files"
    refused = node.request("PUT", "/config/modules/pages", {"settings": {"usage.purpose": "-"}})
    assert refused.status == 400 and "node-wide" in str(refused.body), refused

    job = "/v2/crawl/" + node.post("/v2/crawl", {"url": site.url + "/", "sitemap": "skip"})["id"]
    wait_until("the job's end", lambda: node.get(job)["status"] == "completed")
    result = node.get(job)
    assert (
        "Longer path" in str(result) and "SECRET" not in str(result) and "usage_reserved" in result["warning"]
    )
    run_id = node.dispatch("pages")
    node.wait_for_run(run_id)
    items = str(node.get(f"/runs/{run_id}/items"))
    assert "Longer path" in items and "SECRET" not in items and "Not for search" not in items, items


def sitemap_site(lab: Lab) -> Origin:
    """Its sitemap is reserved, like everything outside /open/."""
    robots = text("User-agent: *\nContent-Usage: train-ai=n\nContent-Usage: /open/ train-ai=y")
    site = Origin(lab, {"/robots.txt": robots, "/open/a": page("Open"), "/closed": page("SECRET")})
    entries = "".join(f"<url><loc>{site.url}{path}</loc></url>" for path in ("/open/a", "/closed"))
    site.pages["/map.xml"] = Reply(f"<urlset>{entries}</urlset>", "application/xml")
    return site


@pytest.mark.slow
@pytest.mark.publishers
def test_a_module_reads_its_reserved_sitemap(lab: Lab) -> None:
    site = sitemap_site(lab)
    module = module_file(lab, site_module("pages") | {"start": [{"sitemap": site.url + "/map.xml"}]})
    run(lab, "crawl", module, *FAST, *TRAIN, "-o", "items.jsonl")
    assert [item["title"] for item in read_items(lab.directory / "items.jsonl")] == ["Open"]


@pytest.mark.slow
@pytest.mark.publishers
def test_a_reserved_seed_may_be_a_sitemap(lab: Lab) -> None:
    site = sitemap_site(lab)
    seed, kept = site.url + "/map.xml", site.url + "/open/a"
    run(lab, "crawl", seed, "--sitemap", *FAST, *TRAIN, "-o", "items.jsonl")
    assert [item["url"] for item in read_items(lab.directory / "items.jsonl")] == [kept]
    node = lab.node("n1", {"usage": {"purpose": "ai-train"}, "api": {"scrape": True}}).start()
    assert kept in str(node.post("/v2/map", {"url": seed})["links"])
    job = "/v2/crawl/" + node.post("/v2/crawl", {"url": seed})["id"]
    wait_until("the job's end", lambda: node.get(job)["status"] == "completed")
    documents = node.get(job)["data"]
    assert len(documents) == 1 and "Open" in str(documents), documents


@pytest.mark.slow
@pytest.mark.publishers
def test_error_pages_in_place_of_the_files_are_not_archived(lab: Lab) -> None:
    pages = {"/robots.txt": page("SECRET", status=404, headers=NO_TRAINING), "/": page("Home")}
    pages[TDMREP] = page("SECRET", meta(1), status=404)
    crawl(lab, Origin(lab, pages), *TRAIN, "-o", "pages.warc.gz")
    assert b"Home" in archive(lab) and b"SECRET" not in archive(lab)


@pytest.mark.slow
@pytest.mark.publishers
def test_a_reserved_page_holds_no_removal_back(lab: Lab) -> None:
    pages = {f"/{name}": page(name) for name in "abcd"} | {"/closed": page("SECRET", headers=NO_TRAINING)}
    site = Origin(lab, pages | {"/": page("Home", links(*pages).body)})
    module = module_file(lab, site_module("pages", site.url + "/", item_key=["url"]))
    flags = (module, *FAST, *TRAIN, "--changes")
    run(lab, "crawl", *flags, "-o", "0.jsonl")
    del site.pages["/d"], pages["/d"]
    site.pages["/"] = page("Home", links(*pages).body)
    for number in (1, 2):
        run(lab, "crawl", *flags, "-o", f"{number}.jsonl")
    (item,) = read_items(lab.directory / "1.jsonl") + read_items(lab.directory / "2.jsonl")
    assert item["url"] == site.url + "/d" and "removed" in item.values(), item


@pytest.mark.slow
@pytest.mark.publishers
def test_a_recrawl_reports_a_reservation_after_a_304(lab: Lab) -> None:
    headers = {"ETag": '"1"'}
    site = Origin(lab, {})
    site.routes["/"] = lambda sent: (
        Reply(status=304, headers=headers) if "If-None-Match" in sent else page("Home", headers=headers)
    )

    def reserved() -> int:
        done = run(lab, "crawl", site.url, *FAST, *TRAIN, "--changes", "--json", "-o", "items.jsonl")
        return warnings(json.loads(done.stdout)).get("usage_reserved", 0)

    assert reserved() == reserved() == 0 and "If-None-Match" in site.seen[-1].headers
    site.pages[TDMREP] = data([{"location": "/", "tdm-reservation": 1}])
    assert reserved() == 1
    del site.pages[TDMREP]
    headers.update(NO_TRAINING)
    assert reserved() == 1


@pytest.mark.slow
@pytest.mark.publishers
def test_replay_and_parse_apply_a_pages_own_signals(lab: Lab) -> None:
    site = Origin(lab, {"/": page("Home", '<a href="/a"></a>'), "/a": page("SECRET", meta(1))})
    crawl(lab, site, "-o", "pages.warc.gz")
    for options, section in [({"purpose": "ai-train"}, ""), ({}, 'usage = { purpose = "ai-train" }\n')]:
        module = module_file(lab, site_module("pages", site.url + "/", options=options))
        with open(lab.directory / "module.toml", "a") as file:
            file.write(section)
        done = run(lab, "replay", "--warc=pages.warc.gz", module)
        assert "Home" in done.stdout and "SECRET" not in done.stdout and "usage_reserved" in done.stderr, done
        done = run(lab, "parse", site.url + "/a", module, "--allow-private", code=1)
        assert not done.stdout and "reserved against ai-train" in done.stderr, done


@pytest.mark.slow
@pytest.mark.publishers
def test_files_behind_cookie_gates_and_redirect_loops(lab: Lab) -> None:
    site = Origin(lab, {"/": page("Home")})
    gate = Reply(status=302, headers={"Location": TDMREP, "Set-Cookie": "seen=1; Path=/"})
    rules = data([{"location": "/", "tdm-reservation": 1}])
    site.routes[TDMREP] = lambda sent: rules if sent["Cookie"] == "seen=1" else gate
    assert warnings(crawl(lab, site, *TRAIN, "--no-state")[1]) == {"usage_reserved": 1}
    site.routes[TDMREP] = lambda sent: gate
    items, summary = crawl(lab, site, *TRAIN, "--no-state")
    assert set(items) == {"/"} and warnings(summary) == {"usage_malformed": 1}, summary


@pytest.mark.slow
@pytest.mark.publishers
def test_the_last_page_of_a_budget_outwaits_a_long_delay(lab: Lab) -> None:
    flags = ("--purpose=search", "--robots=ignore", "--delay=5500", "--max-pages=1")
    items, _ = crawl(lab, Origin(lab, {"/": links("/a")}), *flags, code=4)
    assert set(items) == {"/"}


@pytest.mark.slow
@pytest.mark.browser
def test_browser_cannot_load_content_in_parts_or_as_code(lab: Lab) -> None:
    require_browser()
    script = "for (const path of ['/part', '/parts']) fetch(path, {headers: {Range: 'bytes=90-'}})"
    script += ".then(r => r.text()).then(v => document.body.append(v), () => {})"
    pages = {"/": page("App", f'<body><script src="/data"></script><script>{script}</script>')}
    pages["/part"] = Reply("SECRET", status=206)
    pages["/parts"] = Reply("SECRET", "multipart/byteranges; boundary=x", status=206)
    pages["/data"] = Reply("document.body.append('SECRET')", "application/json", headers=NO_TRAINING)
    site = Origin(lab, pages)
    items, _ = crawl(lab, site, *TRAIN, *RENDER, "--content=text", "--whole-page", "-o", "pages.warc.gz")
    assert set(pages) <= set(site.paths) and "App" in str(items) and "SECRET" not in str(items), items
    assert b"SECRET" not in archive(lab)


@pytest.mark.slow
@pytest.mark.browser
def test_browser_renders_the_target_of_a_reserved_refresh(lab: Lab) -> None:
    require_browser()
    refresh = page("SECRET", '<meta http-equiv="refresh" content="0; url=/app">', headers=NO_TRAINING)
    app = page("App", "<body><script>document.body.innerHTML = '<h1>Rend' + 'ered</h1>'</script>")
    site = Origin(lab, {"/": refresh, "/app": app})
    node = lab.node("n1", {"usage": {"purpose": "ai-train"}, "api": {"scrape": True}}).start()
    order = {"url": site.url + "/", "waitFor": 1, "timeout": 120_000, "onlyMainContent": False}
    answer = node.request("POST", "/v2/scrape", order, timeout=150)
    assert "Rendered" in str(answer.body) and "SECRET" not in str(answer.body), answer


@pytest.mark.slow
@pytest.mark.browser
def test_browser_judges_a_navigation_by_its_own_origin(lab: Lab) -> None:
    require_browser()
    other = Origin(lab, {"/news": page("Elsewhere")}, "127.0.0.2")
    form = f'<form method="post" action="{other.url}/news"></form><script>document.forms[0].submit()</script>'
    site = Origin(lab, {"/": page("App", form), TDMREP: data([{"location": "/news", "tdm-reservation": 1}])})
    items, summary = crawl(lab, site, *TRAIN, *RENDER, "--allow-host=127.0.0.2")
    assert "Elsewhere" in str(items) and "usage_reserved" not in warnings(summary), (items, summary)


def pdf(xmp: str, is_deflated: bool = False) -> bytes:
    stream = zlib.compress(xmp.encode()) if is_deflated else xmp.encode()
    head = f"<</Type/Metadata/Subtype/XML{'/Filter/FlateDecode' * is_deflated}/Length {len(stream)}>>"
    return b"%PDF-1.7\n1 0 obj\n" + head.encode() + b"\nstream\r\n" + stream + b"\nendstream\nendobj\n"


def epub(metadata: str, method: int = zipfile.ZIP_DEFLATED) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as book:
        book.writestr("mimetype", "application/epub+zip")
        book.writestr("EPUB/book.opf", f"<package><metadata>{metadata}</metadata></package>", method)
        book.writestr("EPUB/text.xhtml", '<meta property="tdm:reservation">1</meta>')
    return buffer.getvalue()


@pytest.mark.publishers
def test_a_documents_own_reservation_reaches_no_item(lab: Lab) -> None:
    reserved = [
        pdf("<tdm:reservation>1</tdm:reservation>"),
        pdf("<rdf:Description tdm:reservation='1'/>", is_deflated=True),
        epub('<meta property="tdm:reservation">1</meta>'),
        epub('<meta content="1" name="tdm:reservation"/>', zipfile.ZIP_STORED),
    ]
    free = [pdf("<tdm:reservation>0</tdm:reservation>"), pdf("") + b"tdm:reservation='1'"]
    free += [epub(""), epub("", zipfile.ZIP_STORED)]
    dice, mutated = random.Random(1), []
    for document in reserved * 100:
        at = dice.randrange(len(document))
        rest = document[at + dice.choice([1, 999]) :]
        mutated.append(document[:at] + dice.randbytes(dice.randrange(4)) + rest)
    kinds = {"reserved": reserved, "free": free, "mutated": mutated}
    pages = {
        f"/{kind}/{index}": Reply(document, "application/octet-stream")
        for kind, documents in kinds.items()
        for index, document in enumerate(documents)
    }
    site = Origin(lab, pages | {"/": links(*pages)})
    items, _ = crawl(lab, site, *TRAIN, "--set=frontier.trap_guard=false")
    assert {path for path in items if "mutated" not in path} == {"/", *(f"/free/{n}" for n in range(4))}
