"""Main content, metadata and PDF text."""

import csv
import hashlib
import html
import json
import shutil
import threading
from collections.abc import Iterable

import yaml
from Content.sites import (
    FAST,
    Lab,
    Reply,
    Site,
    Skip,
    article,
    crawl,
    files_in,
    links,
    read_items,
    redirect,
    run,
    start,
    unread,
    wait_until,
    warnings,
)

METADATA = """<base href="/docs/"><link rel=canonical href="bees">
<meta property="og:image" content="../b.png">
<meta property="og:site_name" content="Hive"><meta name=description content="All about bees.">
<script type="application/ld+json">{"@type": "Article", "headline": "About bees",
"author": {"@type": "Person", "name": "Ada Keeper"}, "datePublished": "2024-05-06"}</script>"""


def pdf(text: str | None, encrypted: bool = False) -> bytes:
    """One page. The encrypted one has keys that no password matches."""
    stream = f"BT /F1 12 Tf 72 700 Td ({text}) Tj ET" if text else "72 72 200 200 re f"
    objects = [
        "<</Type/Catalog/Pages 2 0 R>>",
        "<</Type/Pages/Kids[3 0 R]/Count 1>>",
        "<</Type/Page/Parent 2 0 R/MediaBox[0 0 612 792]/Contents 4 0 R/Resources<</Font<</F1 5 0 R>>>>>>",
        f"<</Length {len(stream)}>>\nstream\n{stream}\nendstream",
        "<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>",
        f"<</Filter/Standard/V 1/R 2/P -4/O<{'11' * 32}>/U<{'22' * 32}>>>",
    ]
    body, table = "%PDF-1.4\n", "xref\n0 7\n0000000000 65535 f \n"
    for number, value in enumerate(objects, 1):
        table += f"{len(body):010} 00000 n \n"
        body += f"{number} 0 obj\n{value}\nendobj\n"
    keys = "/Encrypt 6 0 R/ID[<00><00>]" if encrypted else ""
    return f"{body}{table}trailer\n<</Size 7/Root 1 0 R{keys}>>\nstartxref\n{len(body)}\n%%EOF\n".encode()


def test_formats_and_metadata(lab: Lab) -> None:
    more = '<p>See <a href="wax#a b">wax</a>, <a href="/comb#top">comb</a> or <a href="mailto:a@b.c">us</a>.'
    pages = {
        "/": article("bees", METADATA, more),
        "/docs/wax": Reply("<nav><a href=/>Home</a></nav><script></script>"),
        "/comb": Reply("a <b> & *c*\n", "text/plain"),
    }
    site = Site(lab, pages)
    items, summary = crawl(lab, site, "--content", "markdown", "-o", "pages.warc.gz")
    page = items["/"]
    assert "# About bees" in page["markdown"] and "Navigation" not in page["markdown"], page
    for link in (f"{site.url}/docs/wax#a%20b", f"{site.url}/comb#top", "mailto:a@b.c"):
        assert f"]({link})" in page["markdown"], page
    expected = {
        "headline": "About bees",
        "author": "Ada Keeper",
        "published": "2024-05-06",
        "language": "en",
        "description": "All about bees.",
        "canonical": f"{site.url}/docs/bees",
        "site_name": "Hive",
        "image": f"{site.url}/b.png",
        "content_hash": hashlib.sha256(page["markdown"].encode()).hexdigest(),
    }
    assert {name: page[name] for name in expected} == expected, page
    assert items["/comb"]["markdown"] == "a <b> & *c*\n"

    def replay(*flags: str) -> dict[str, dict[str, str]]:
        lines = run(lab, "replay", "--warc", "pages.warc.gz", *flags).stdout.splitlines()
        return {item["url"].removeprefix(site.url): item for item in map(json.loads, lines)}

    assert replay("--content", "markdown")["/"]["markdown"] == page["markdown"]
    text = replay("--content", "text", "--whole-page")["/"]["text"]
    assert "Navigation" in text and "Imprint" in text and "<" not in text and "#" not in text, text
    clean = replay("--content", "html")
    assert "<h1>About bees</h1>" in clean["/"]["html"] and "<script" not in clean["/"]["html"]
    assert clean["/comb"]["html"] == "<pre>a &lt;b&gt; &amp; *c*\n</pre>"
    run(lab, "replay", "--warc", "pages.warc.gz", "--content", "text", "-o", "pages.csv")
    with open(lab.directory / "pages.csv", newline="") as file:
        assert any(row["author"] == "Ada Keeper" and "bees" in row["text"] for row in csv.DictReader(file))


def test_collapsed_content_and_exponents(lab: Lab) -> None:
    answer = "Shipping takes three days within the country, and a week or longer to any other. " * 3
    panels = "".join(
        f"<div><h3>Question {number}</h3><div class=panel {hidden}><p>Answer {number}. {answer}</div></div>"
        for number, hidden in enumerate(("", "hidden"))
    )
    tabs = "<div role=tabpanel><pre>npm i x</pre></div><div role=tabpanel hidden><pre>yarn add x</pre></div>"
    body = f"<main><h1>Questions</h1>{panels}{tabs}<p>We sent 10<sup>6</sup> parcels. {answer}</main>"
    site = Site(lab, {"/": Reply(body)})
    for flags in ((), ("--whole-page",)):
        text = run(lab, "scrape", site.url, "--allow-private", "--content", "text", *flags).stdout
        assert all(part in text for part in ("10^6", "Answer 1", "yarn add x")), text


def test_pages_without_content_are_counted(lab: Lab) -> None:
    pages = {"/": article("bees", more="<a href=/empty>e</a>"), "/empty": Reply("<title>Empty</title>")}
    items, summary = crawl(lab, Site(lab, pages), "--content", "text")
    assert (items["/empty"]["text"], items["/empty"]["content_hash"]) == ("", None)
    assert warnings(summary) == {"no_content": 1}


def test_code_that_is_left_out_brings_an_advisory_warning(lab: Lab) -> None:
    site = Site(lab, {"/": Reply(f"{article('bees').body}<footer><pre>hive --open</pre></footer>")})
    items, summary = crawl(lab, site, "--content", "text", "--no-state")
    assert "hive --open" not in items["/"]["text"] and warnings(summary) == {"content_left_out": 1}
    assert "--whole-page" in summary["warnings"][0]["remedy"]
    assert "--whole-page" in run(lab, "scrape", site.url, "--allow-private").stderr
    items, summary = crawl(lab, site, "--content", "text", "--no-state", "--whole-page")
    assert "hive --open" in items["/"]["text"] and warnings(summary) == {}
    assert "content_left_out" not in items["/"]


def test_items_and_files_say_how_much_is_left_out(lab: Lab) -> None:
    body = article("bees", more="<a href=/ants>Ants</a>").body
    site = Site(lab, {"/": Reply(f"{body}<footer><pre>hive --open</pre></footer>"), "/ants": article("ants")})
    items, _ = crawl(lab, site, "--markdown-dir", "md", "-o", "pages.warc.gz")
    for path, expected in (("/", 8), ("/ants", None)):
        front = (lab.directory / "md" / items[path]["markdown_path"]).read_text().split("---\n")[1]
        assert items[path].get("content_left_out") == expected
        assert yaml.safe_load(front).get("content_left_out") == expected

    def table(name: str, *flags: str) -> list[list[str]]:
        run(lab, "replay", "--warc", "pages.warc.gz", "--content", "text", "-o", name, *flags)
        with open(lab.directory / name, newline="") as file:
            return list(csv.reader(file))

    header, *rows = table("default.csv")
    assert header[-3:] == ["content_hash", "text", "_other"]
    assert {row[-1] for row in rows} == {"", '{"content_left_out":8}'}
    assert [f"{site.url}/", "8"] in table("chosen.csv", "--fields", "url,content_left_out")


def test_duplicates_are_dropped_across_a_kill(lab: Lab) -> None:
    released = threading.Event()

    def late_copy() -> Iterable[bytes]:
        released.wait(60)
        yield str(article("bees").body).encode()

    pages = {"/": links("/a", "/b", "/c", "/d"), "/a": article("bees"), "/b": article("bees")}
    site = Site(lab, pages | {"/c": Reply(late_copy), "/d": article("ants")})
    flags = ("--content", "text", "--drop-duplicates", "--state", "state")
    process = start(lab, "crawl", site.url, *FAST, *flags, "-o", "items.jsonl", "--quiet")
    wait_until("the late copy to be requested", lambda: "/c" in site.paths)
    process.kill()
    process.wait()
    released.set()
    summary = json.loads(run(lab, "crawl", "--resume", "state", "--json").stdout)
    found = sorted(item["url"].removeprefix(site.url) for item in read_items(lab.directory / "items.jsonl"))
    # The first page to be processed is the original.
    assert found in (["/", path, "/d"] for path in ("/a", "/b", "/c")), found
    assert summary["skipped"] == {"dropped": 2}, summary
    # A new crawl forgets the hashes, and so does one without state, which leaves no temporary file.
    site.pages["/"] = links("/b", "/c")
    assert set(crawl(lab, site, *flags)[0]) in ({"/", "/b"}, {"/", "/c"})
    (lab.directory / "tmp").mkdir()
    items, _ = crawl(lab, site, *flags[:3], "--no-state", env={"TMPDIR": str(lab.directory / "tmp")})
    assert set(items) in ({"/", "/b"}, {"/", "/c"}) and not any((lab.directory / "tmp").iterdir())


def test_markdown_files(lab: Lab) -> None:
    description = 'a: "b" \\ # c\x7f \u2028 --- {d} \U0001f41d'
    head = f'<meta name=description content="{html.escape(description)}">'
    paths = ("/index.html", "/guide/", "/guide/a.html", "/%2E%2E%2F%2E%2E%2Fout", "/list?page=2")
    pages = {path: article(f"topic {number}", head) for number, path in enumerate(paths)}
    site = Site(lab, {"/": links(*paths)} | pages)
    items, summary = crawl(lab, site, "--markdown-dir", "md", "--whole-page")
    assert files_in(lab.directory / "md") == {item["markdown_path"] for item in items.values()}
    assert len(items) == 6 and warnings(summary) == {"file_renamed": 1}
    assert items["/guide/"]["markdown_path"] == f"{site.folder}/guide/index.md"
    assert items["/guide/a.html"]["markdown_path"] == f"{site.folder}/guide/a.md"
    for path in paths:
        item = items[path]
        _, front, body = (lab.directory / "md" / item["markdown_path"]).read_text().split("---\n", 2)
        fields = yaml.safe_load(front)
        assert fields == {name: item[name] for name in fields} and "\x7f" not in front, fields
        assert fields["description"].startswith('a: "b" \\ # c') and body == f"\n{item['markdown']}\n"


def test_scrape(lab: Lab) -> None:
    pages = {"/": redirect("/bees"), "/bees": article("bees"), "/empty": Reply("<title>Empty</title>")}
    site = Site(lab, pages | {"/a.png": Reply(b"\x89PNG", "image/png")})
    assert run(lab, "scrape", site.url, "--allow-private").stdout.startswith("# About bees\n\nThis sentence")
    done = run(lab, "scrape", site.url, "--allow-private", "--front-matter", "--content", "text")
    assert done.stdout.startswith(f'---\nurl: "{site.url}/bees"\ntitle: "bees"\n'), done.stdout
    for path, message in (("/gone", "status 404"), ("/empty", "no text"), ("/a.png", "image/png")):
        done = run(lab, "scrape", site.url + path, "--allow-private", code=1)
        assert message in done.stderr and not done.stdout, done
    assert "--allow-private" in run(lab, "scrape", site.url, code=1).stderr


def test_pdf_text(lab: Lab) -> None:
    if not shutil.which("pdftotext"):
        raise Skip("pdftotext is not installed: run scripts/bootstrap --test")
    bodies = {
        "/text": pdf("Bees make <b>honey</b>"),
        "/scanned": pdf(None),
        "/encrypted": pdf("secret", encrypted=True),
        "/broken": b"%PDF-1.4 nothing else",
        "/large": pdf("Large").replace(b"startxref", b" " * 300_000 + b"startxref"),
    }
    pages = {path: Reply(body, "application/pdf") for path, body in bodies.items()}
    pages["/unlabelled"] = Reply(pdf("Wax"), "application/octet-stream")
    site = Site(lab, pages | {"/": links(*pages)})
    flags = ("--whole-page", "--set", "download_config.max_response_size=100000")
    items, summary = crawl(lab, site, "--content", "text", *flags)
    assert (items["/text"]["text"], items["/unlabelled"]["text"]) == ("Bees make <b>honey</b>", "Wax")
    problems = {"pdf_scanned": 1, "pdf_encrypted": 1, "pdf_broken": 1}
    assert unread(summary) == problems | {"pdf_truncated": 1}, summary
    assert items["/encrypted"]["text"] == "" and "encrypted" in items["/encrypted"]["message"]
    items, summary = crawl(lab, site, "--content", "html", *flags, "--save", "files")
    assert unread(summary) == problems and items["/large"]["html"].strip() == "<p>Large</p>", items[
        "/large"
    ]
    assert "&lt;b&gt;honey" in items["/text"]["html"]


def test_pdftotext_is_limited_or_missing(lab: Lab) -> None:
    site = Site(lab, {"/": Reply(pdf("Bees"), "application/pdf")})
    environment = {"PATH": str(lab.directory), "SECRET": "visible"}
    _, summary = crawl(lab, site, "--content", "text", env=environment, code=3)
    assert warnings(summary) == {"tool_missing": 1}
    program = lab.directory / "pdftotext"
    # The limits are set right after the start.
    wait = 'while [ "$(ulimit -t)" = unlimited ]; do :; done'
    area = 'a="0" b="0" c="9" d="9">'
    layout = f"echo '<page >\n<block {area}\n<line {area}'; printf '<word {area}'"
    program.write_text(f'#!/bin/sh\n{wait}\n{layout}\necho "$(ulimit -v) KiB, $(ulimit -t) s$SECRET"\n')
    program.chmod(0o755)
    assert crawl(lab, site, "--content", "text", env=environment)[0]["/"]["text"] == "1048576 KiB, 21 s"
    program.write_text(f"#!/bin/sh\n{wait}\nexec {shutil.which('yes')}\n")
    assert warnings(crawl(lab, site, "--content", "text", env=environment)[1]) == {"document_limit": 1}


def test_wrong_options_are_refused(lab: Lab) -> None:
    url = Site(lab, {}).url
    for message, *flags in (
        ("accepted: text, markdown, html", "--content", "pdf"),
        ("requires --content", "--whole-page"),
        ("--precise requires --content", "--precise"),
        ("cannot be combined", "--content", "text", "--precise", "--whole-page"),
        ("requires --content", "--drop-duplicates"),
        ("cannot be combined", "--markdown-dir", "md", "--content", "text"),
        ("choose another name", "--content", "text", "--select", "author=css:p"),
        ("requires --save", "--save-type", "pdf"),
        ("accepted: image", "--save", "files", "--save-type", "pdf,imgae"),
        ("--save-match", "--save", "files", "--save-match", "("),
        ("a local path", "--save", "gs://bucket"),
    ):
        assert message in run(lab, "crawl", url, *flags, code=2).stderr, flags
    assert not any(lab.directory.iterdir())
