"""Content and file fields of declared modules."""

import hashlib
import json
import re
import threading
from collections.abc import Iterable
from pathlib import Path

from Content.sites import (
    FAST,
    Item,
    Lab,
    Reply,
    Site,
    article,
    files_in,
    read_items,
    redirect,
    run,
    start,
    unread,
    wait_until,
    warnings,
)

GUIDES = Path(__file__).resolve().parents[3] / "docs/guides"


def write_module(lab: Lab, site: Site, fields: str, keys: str = "") -> None:
    text = f'[[modules]]\nname = "test"\nstart = ["{site.url}/"]\n{keys}\n'
    text += f'[[modules.nodes]]\nkey = "page"\n{fields}'
    (lab.directory / "module.toml").write_text(text)


def example(guide: str) -> str:
    return str(re.findall(r"^```toml\n(.*?)^```", (GUIDES / guide).read_text(), re.MULTILINE | re.DOTALL)[0])


def crawl(lab: Lab, *flags: str) -> tuple[list[Item], Item]:
    done = run(lab, "crawl", "--module", "module.toml", *FAST, "-o", "items.jsonl", "--json", *flags)
    return read_items(lab.directory / "items.jsonl"), json.loads(done.stdout)


def file(site: Site, path: str, body: str, url: str | None = None) -> Item:
    digest = hashlib.sha256(body.encode()).hexdigest()
    return {"url": site.url + (url or path), "path": site.folder + path, "size": len(body), "sha256": digest}


def test_content_fields(lab: Lab) -> None:
    more = '<div class=accepted><b>Use</b> <a href="/wax">wax</a></div>'
    site = Site(lab, {"/": article("bees", '<meta name=author content="Ada Keeper">', more)})
    write_module(lab, site, example("content.md") + 'text = "content:text"\nhash = "content:hash"')
    (item,), _ = crawl(lab)
    assert item["body"].startswith("# About bees\n\n") and "Navigation" not in item["body"], item
    assert "Navigation" in item["everything"] and item["author"] == "Ada Keeper", item
    assert item["answer"] == f"**Use** [wax]({site.url}/wax)"
    assert item["hash"] == hashlib.sha256(item["text"].encode()).hexdigest()
    site.pages["/"] = Reply("<div class=post><i>One</i></div><div class=post><h2>Two</h2></div>")
    write_module(lab, site, 'each = "css:.post"\nfields = { post = "content:markdown" }')
    assert crawl(lab)[0] == [{"post": "*One*"}, {"post": "## Two"}]
    site.pages["/"] = Reply('{"html": "<b>Bold</b>"}', "application/json")
    write_module(lab, site, 'fields = { post = { json = "$.html", content = "markdown" } }')
    assert crawl(lab)[0] == [{"post": "**Bold**"}]
    write_module(lab, site, 'fields = { body = "content:text", url = { value = "{{page.url}}" } }')
    for reply, code in (
        (Reply("<title>Empty</title>"), "no_content"),
        (Reply("%PDF", "application/pdf"), "pdf"),
    ):
        site.pages["/"] = reply
        items, summary = crawl(lab, "--allow-empty")
        assert not items and any(name.startswith(code) for name in unread(summary)), summary


def test_precise_content_lacks_doubtful_text_in_every_interface(lab: Lab) -> None:
    offer = "<div class=newsletter><p>Subscribe to our newsletter, and accept the privacy policy.</p></div>"
    site = Site(lab, {"/": article("bees", more=offer)})
    write_module(lab, site, 'fields = { main = "content:text", core = { content = "text", precise = true } }')
    (item,), _ = crawl(lab)
    assert "Subscribe" in item["main"]
    assert item["core"] == item["main"].partition("Subscribe")[0].strip()
    flags = (site.url, "--content", "text", "--precise")
    assert run(lab, "scrape", *flags, "--allow-private").stdout.strip() == item["core"]
    assert json.loads(run(lab, "crawl", *flags, *FAST, "--depth", "0").stdout)["text"] == item["core"]


def test_wrong_fields_are_refused(lab: Lab) -> None:
    site = Site(lab, {})
    for field, message in (
        ('"content:pdf"', "accepted: text, markdown"),
        ('{ css = "p", whole_page = true }', "requires content"),
        ('{ content = "text", whole_page = true, precise = true }', "cannot be combined"),
        ('{ css = "p", content = "author" }', "a selector needs"),
    ):
        write_module(lab, site, f"fields = {{ a = {field} }}")
        assert message in run(lab, "check", "module.toml", code=2).stderr, field


def test_file_fields(lab: Lab) -> None:
    other = Site(lab, {"/cdn.png": Reply("cdn", "image/png")}, "127.0.0.2")
    photos = ("/a.png", "/moved.png", "/gone.png", "/private.png", f"{other.url}/cdn.png")
    pages = {
        "/": Reply("<a class=manual href=m.pdf>m</a>" + "".join(f"<img src={url}>" for url in photos)),
        "/m.pdf": Reply("manual", "application/pdf"),
        "/a.png": Reply("a", "image/png"),
        "/moved.png": redirect("/a.png"),
        "/robots.txt": Reply("User-agent: *\nDisallow: /private", "text/plain"),
    }
    site = Site(lab, pages)
    write_module(lab, site, example("files.md"), 'headers = { Cookie = "key=1" }')
    for directory, *flags in (("files", "-o", "pages.warc.gz"), ("other", "--save", "other", "--no-state")):
        (item,), summary = crawl(lab, "--depth", "0", *flags)
        assert item["manual"] == file(site, "/m.pdf", "manual"), item
        first, moved, gone, private, cdn = item["photos"]
        assert (first, moved) == (file(site, "/a.png", "a"), file(site, "/a.png", "a", "/moved.png"))
        assert (gone["error"], private["error"], cdn) == (
            "http_4xx",
            "robots",
            file(other, "/cdn.png", "cdn"),
        )
        assert files_in(lab.directory / directory) == {
            value["path"] for value in (item["manual"], first, cdn)
        }
        assert warnings(summary) == {"file_failed": 2}, summary
    assert ("/m.pdf", "key=1") in site.requests and ("/cdn.png", None) in other.requests
    replayed = json.loads(run(lab, "replay", "--warc", "pages.warc.gz", "--module", "module.toml").stdout)
    assert replayed["manual"] == f"{site.url}/m.pdf"


def test_an_item_waits_for_its_files_across_a_kill(lab: Lab) -> None:
    released = threading.Event()

    def late() -> Iterable[bytes]:
        yield b"la"
        released.wait(60)
        yield b"te"

    pages = {"/a.png": Reply("a", "image/png"), "/b.png": Reply(late, "image/png", length=4)}
    site = Site(lab, pages | {"/": Reply("<img src=a.png><img src=b.png>")})
    write_module(lab, site, example("files.md"), 'files_dir = "photos"')
    process = start(lab, "crawl", "--module", "module.toml", *FAST, "-o", "items.jsonl", "--quiet")
    wait_until("the second file to be requested", lambda: "/b.png" in site.paths)
    process.kill()
    process.wait()
    released.set()
    run(lab, "crawl", "--resume", ".mocra/test")
    photos = [file(site, "/a.png", "a"), file(site, "/b.png", "late")]
    assert read_items(lab.directory / "items.jsonl") == [{"manual": None, "photos": photos}]
    assert files_in(lab.directory / "photos") == {photo["path"] for photo in photos}


def test_a_node_runs_them(lab: Lab) -> None:
    site = Site(lab, {"/": article("bees", more="<img src=a.png>"), "/a.png": Reply("a", "image/png")})
    fields = {"body": "content:markdown", "photo": {"css": "img", "type": "file"}}
    module = {"name": "test", "start": [site.url], "nodes": [{"key": "page", "fields": fields}]}
    node = lab.node("node", {"modules": [module]}).start()
    node.wait_for_run(node.dispatch("test"))
    (item,) = [item for path in node.data.rglob("items.jsonl") for item in read_items(path)]
    assert item["body"].startswith("# About bees") and item["photo"] == file(site, "/a.png", "a"), item
    assert files_in(node.directory / "files") == {item["photo"]["path"]}
