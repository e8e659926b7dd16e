"""Saving files."""

import gzip
import hashlib
import os
import random
import resource
import signal
import threading
import time
from collections.abc import Callable, Iterable
from urllib.parse import quote

import pytest
from Content.sites import (
    FAST,
    Item,
    Lab,
    Reply,
    Site,
    crawl,
    files_in,
    links,
    read_items,
    redirect,
    run,
    start,
    wait_until,
    warnings,
)
from warcio.archiveiterator import ArchiveIterator

BINARY = "application/octet-stream"
NO_RETRIES = ("--set", "crawler.request_max_retries=0")


def saved(lab: Lab, items: Iterable[Item]) -> dict[str, bytes]:
    """The files by their URLs, after checking that the items describe exactly what is on disk."""
    files = [item for item in items if item.get("path")]
    assert sorted(files_in(lab.directory / "files")) == sorted(item["path"] for item in files)
    contents = {item["url"]: (lab.directory / "files" / item["path"]).read_bytes() for item in files}
    for item in files:
        content = contents[item["url"]]
        assert (item["size"], item["sha256"]) == (len(content), hashlib.sha256(content).hexdigest()), item
    return contents


def attachment(body: str, parameters: str) -> Reply:
    return Reply(body, BINARY, headers={"Content-Disposition": f"attachment; {parameters}"})


def test_types_and_patterns(lab: Lab) -> None:
    other = Site(lab, {"/cdn.png": Reply("cdn", "image/png")}, "127.0.0.2")
    pages = {
        "/a/report.pdf": Reply("report", BINARY),
        "/get": Reply(gzip.compress(b"packed"), "application/pdf", headers={"Content-Encoding": "gzip"}),
        "/missing.pdf": Reply("<p>This page pretends to exist"),
        "/private.pdf": Reply("private", "application/pdf"),
        "/empty.pdf": Reply("", "application/pdf"),
        "/moved.pdf": redirect("/a/report.pdf"),
        "/data.csv": Reply("a,b", "text/csv"),
        "/film.mp4": Reply(bytes(3 << 20), "video/mp4"),
    }
    home = Reply(f"{links(*pages).body}<img src={other.url}/cdn.png>", headers={"Set-Cookie": "visit=1"})
    robots = Reply("User-agent: *\nDisallow: /private", "text/plain")
    site = Site(lab, pages | {"/": home, "/robots.txt": robots})
    items, summary = crawl(lab, site, "--save", "files", "--save-type", "pdf,image", "--cookies")
    assert saved(lab, items.values()) == {
        f"{site.url}/a/report.pdf": b"report",
        f"{site.url}/get": b"packed",
        f"{other.url}/cdn.png": b"cdn",
    }
    assert items["/get"]["path"] == f"{site.folder}/get.pdf" and items["/film.mp4"]["truncated"]
    assert warnings(summary) == {"file_failed": 1} and summary["skipped"] == {"robots": 1}, summary
    assert site.requests.count(("/get", "visit=1")) == 1 and ("/cdn.png", None) in other.requests
    for _ in range(2):
        crawl(
            lab, site, "--save", "some", "--save-match", "/a/|csv$", "--cache", "cache", "--cache-ttl", "1h"
        )
        assert files_in(lab.directory / "some") == {
            f"{site.folder}/{name}" for name in ("a/report.pdf", "data.csv")
        }
    assert site.paths.count("/missing.pdf") == 2, "the cache serves pages"


def test_names_stay_inside_and_apart(lab: Lab) -> None:
    pages = {
        "/1": attachment("one", 'filename="report.pdf"'),
        "/2": attachment("two", 'filename="../../report.pdf"'),
        "/3": attachment("three", "filename=x; filename*=UTF-8''%E2%82%AC%0A%2E.txt"),
        "/4": attachment("four", 'filename=".."'),
        "/5": attachment("five", 'filename="C:\\tmp\\.profile"'),
        "/6": attachment("six", 'filename="mine.txt"'),
    }
    for path in (
        "/v1.2",
        "/v1.2/x",
        "/%2E%2E%2Fup",
        "/out/x",
        "/f?id=1",
        "/f?id=2",
        "/" + "long/" * 3 + "n" * 400,
    ):
        pages[path] = Reply(path, BINARY)
    generator = random.Random(46)
    pieces = [
        "..",
        "/",
        "\\",
        '"',
        ";",
        "%",
        "%00",
        "'",
        "=",
        " ",
        "a",
        ".",
        "-",
        "\u202e",
        "\u0301",
        "é" * 90,
    ]
    for number in range(60):
        name = "".join(generator.choices(pieces, k=generator.randint(1, 6)))
        plain = name.encode().decode("latin-1")
        forms = [f"filename={plain}", f'filename="{plain}', f"filename*=utf-8''{quote(name)}"]
        pages[f"/r/{quote(name, safe='')}x/{number}"] = attachment(str(number), generator.choice(forms))
    site = Site(lab, pages | {"/": links(*pages)})
    folder = lab.directory / "files" / site.folder
    folder.mkdir(parents=True)
    (folder / "mine.txt").write_text("mine")
    (lab.directory / "outside").mkdir()
    (folder / "out").symlink_to(lab.directory / "outside")
    first, summary = crawl(lab, site, "--save", "files")
    assert warnings(summary)["file_renamed"] >= 4, summary
    names = [first[f"/{number}"]["path"].removeprefix(site.folder + "/") for number in range(1, 6)]
    renamed, plain = sorted(names[:2])
    assert plain == "report.pdf" and renamed.startswith("report-"), names
    assert names[2:] == ["€_..txt", "4", "_profile"], names
    items, _ = crawl(lab, site, "--save", "files")
    assert all(items[path].get("path") == item.get("path") for path, item in first.items()), (
        "a recrawl renames"
    )
    assert (folder / "mine.txt").read_text() == "mine" and not any((lab.directory / "outside").iterdir())
    (folder / "mine.txt").unlink()
    assert saved(lab, items.values()) == {
        site.url + path: str(page.body).encode() for path, page in pages.items()
    }


def test_assets(lab: Lab) -> None:
    sheet = """@import "more.css"; /* url(comment.png) */ @namespace url(/name);
        @font-face { font-family: x; src: URL( 'f\\6f nt.woff2' ) } a { content: "url(text.png)";
        background: url(data:image/png;base64,AA), url( ../back.png ) }"""
    assets = {
        "/s/main.css": Reply(sheet, "text/css"),
        "/s/more.css": Reply("@import url(main.css); a { b: url(", "text/css"),
        "/s/font.woff2": Reply("font", "font/woff2"),
        "/app.js": Reply("run()", "text/javascript"),
    } | {f"/{name}.png": Reply(name, "image/png") for name in ("back", "small", "a,b", "inline", "block")}
    home = """<link rel=stylesheet href=s/main.css><script src=app.js></script><a href=/next>next</a>
        <img src=small.png srcset="small.png 1x,a,b.png 2x"><p style="background: url(inline.png)">
        <style>p { background: url("block.png") }</style><img src=/excluded.png>"""
    site = Site(lab, assets | {"/": Reply(home)})
    flags = ("--assets", "--depth", "0", "--include", "nothing", "--exclude", "excluded")
    no_pdf = ("--save-type", "pdf", "--allow-empty")
    items, _ = crawl(lab, site, *flags, "--save", "files", *no_pdf, "-o", "pages.warc.gz")
    expected = {site.url + path: str(reply.body).encode() for path, reply in assets.items()}
    assert saved(lab, items.values()) == expected
    assert sorted(site.paths) == sorted([*assets, "/", "/robots.txt"])
    crawl(lab, site, *flags, "-o", "only.warc.gz")
    for name in ("pages.warc.gz", "only.warc.gz"):
        with open(lab.directory / name, "rb") as file:
            archived = {
                record.rec_headers["WARC-Target-URI"]: record.content_stream().read()
                for record in ArchiveIterator(file)
                if record.rec_type == "response"
            }
        assert expected.items() <= archived.items()


def test_assets_named_in_svg_and_css(lab: Lab) -> None:
    sheet = """a { background: -webkit-image-set("one.png" 1x, url("two.png") 2x,
        "three.png" type("image/png"));
        content: "text.png" } @import url("more.css") supports(content: "no.png");"""
    drawing = """<svg xmlns="http://www.w3.org/2000/svg" xmlns:xlink="http://www.w3.org/1999/xlink">
        <image xlink:href="inner.png"/><filter><feImage href="grain.png"/></filter><use href="#own"/></svg>"""
    names = ("one", "two", "three", "inner", "grain", "wide")
    assets = {f"/{name}.png": Reply(name, "image/png") for name in names} | {
        "/more.css": Reply("a {}", "text/css"),
        "/icons.svg": Reply(drawing, "image/svg+xml"),
        "/paint.svg": Reply("<svg/>", "image/svg+xml"),
    }
    home = f"""<style>{sheet}</style><link rel=preload as=image imagesrcset="wide.png 2x">
        <svg><use xlink:href="icons.svg#oar"/><use href="#own"/><path fill="url(paint.svg#sea)"/></svg>"""
    site = Site(lab, assets | {"/": Reply(home)})
    items, _ = crawl(lab, site, "--assets", "--save", "files")
    assert set(saved(lab, items.values())) >= {site.url + path for path in assets}
    assert sorted(site.paths) == sorted([*assets, "/", "/robots.txt"])


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_embedded_files_are_found_in_any_case_and_encoding(lab: Lab, encoding: str) -> None:
    tags = [
        "<EMBED src=/0.pdf>",
        "<Object data=/1.pdf></Object>",
        "<video><track src=/2.pdf></video>",
        "<iframe></iframe><iframe SRCDOC='&lt;embed src=/3.pdf>'></iframe>",
    ]
    pages = {f"/{n}": Reply(f"<p>Text{tag}".encode(encoding)) for n, tag in enumerate(tags)}
    files = {f"/{n}.pdf": Reply("%PDF-1.4", "application/pdf") for n in range(len(tags))}
    site = Site(lab, pages | files | {"/": links(*pages)})
    items, _ = crawl(lab, site, "--save", "files", "--save-type", "pdf")
    assert set(saved(lab, items.values())) == {site.url + path for path in files}


def test_mislabelled_files(lab: Lab) -> None:
    home = "<meta name=robots content=nofollow><embed src=/manual><object data=/a.tar.gz></object>"
    pages = {
        "/": Reply(home),
        "/manual": Reply("%PDF-1.4 manual", BINARY),
        "/a.tar.gz": Reply(gzip.compress(b"tar"), "application/x-tar", headers={"Content-Encoding": "gzip"}),
    }
    items, _ = crawl(lab, Site(lab, pages), "--save", "files", "--save-type", "pdf,archive")
    assert sorted(saved(lab, items.values()).values()) == [b"%PDF-1.4 manual", b"tar"]
    assert [items[path]["path"].split("/")[-1] for path in ("/manual", "/a.tar.gz")] == [
        "manual.pdf",
        "a.tar",
    ]


def test_only_pages_have_a_total_timeout(lab: Lab) -> None:
    def trickle() -> Iterable[bytes]:
        # The timeout applies until the first bytes have shown that this is a file.
        yield b"x" * 100
        for _ in range(30):
            time.sleep(0.1)
            yield b"x"

    def endless() -> Iterable[bytes]:
        while True:
            yield from trickle()

    site = Site(lab, {"/": Reply(trickle, BINARY, length=130), "/page": Reply(endless, length=100_000)})
    flags = ("--robots", "ignore", "--concurrency", "4", "--set", "download_config.timeout=2")
    items, _ = crawl(lab, site, site.url + "/page", "--save", "files", *NO_RETRIES, *flags)
    assert saved(lab, items.values()) == {site.url + "/": b"x" * 130}
    assert items["/page"]["error"] == "timeout_total", items


def test_a_file_that_ends_early_is_not_saved(lab: Lab) -> None:
    site = Site(lab, {"/": links("/cut"), "/cut": Reply("short", BINARY, length=100)})
    items, _ = crawl(lab, site, "--save", "files", *NO_RETRIES, code=3)
    assert not saved(lab, items.values()) and items["/cut"]["error"] == "reset", items


def test_downloads_obey_the_network_policies(lab: Lab) -> None:
    def refuse_once() -> Iterable[bytes]:
        site.pages["/"] = Reply("file", BINARY)
        return []

    site = Site(lab, {"/": Reply(refuse_once, status=503, headers={"Retry-After": "1"}, length=0)})
    run(lab, "crawl", site.url, "--save", "files", "--robots", "ignore", "--no-state", code=1)
    assert not site.requests, "a private address was fetched"
    items, summary = crawl(lab, site, "--save", "files")
    assert saved(lab, items.values()) == {site.url + "/": b"file"} and summary["retries"] == 1
    site.requests.clear()
    proxy = Site(lab, {site.url + "/": Reply("proxied", BINARY)})
    items, _ = crawl(lab, site, "--save", "files", "--proxy", proxy.url)
    assert saved(lab, items.values()) == {site.url + "/": b"proxied"} and not site.requests


def test_a_full_disk_stops_the_crawl(lab: Lab) -> None:
    def limit_file_size() -> None:
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (8 << 20, 8 << 20))

    site = Site(lab, {"/": links("/big.bin"), "/big.bin": Reply(bytes(12 << 20), BINARY)})
    flags = (*FAST, "--save", "files", "--state", "state", "-o", "items.jsonl")
    done = run(lab, "crawl", site.url, *flags, code=5, preexec_fn=limit_file_size)
    assert "no space left" in done.stderr and "big.bin" in done.stderr and "--resume" in done.stderr, done
    assert not files_in(lab.directory / "files")
    run(lab, "crawl", "--resume", "state")
    assert list(saved(lab, read_items(lab.directory / "items.jsonl")).values()) == [bytes(12 << 20)]


@pytest.mark.variants
@pytest.mark.release
def test_memory_does_not_grow_with_a_file(lab: Lab) -> None:
    block = random.Random(1).randbytes(1 << 20)

    def peak_mib(mib: int) -> float:
        site = Site(lab, {"/": Reply(lambda: [block] * mib, BINARY, length=mib << 20)})
        process = start(lab, "crawl", site.url, *FAST, "--save", "files", "-o", "items.jsonl", "--quiet")
        # The kernel's own figure for a child would include this process's peak from before the exec.
        peak = 0.0
        while process.poll() is None:
            with open(f"/proc/{process.pid}/status") as status:
                peak = max(
                    [peak] + [int(line.split()[1]) / 1024 for line in status if line.startswith("VmHWM")]
                )
            time.sleep(0.005)
        (item,) = read_items(lab.directory / "items.jsonl")
        expected = hashlib.sha256()
        for _ in range(mib):
            expected.update(block)
        with open(lab.directory / "files" / item["path"], "rb") as file:
            assert hashlib.file_digest(file, "sha256").hexdigest() == item["sha256"] == expected.hexdigest()
        return peak

    size = 2048 if lab.options.full else 128
    small, large = peak_mib(4), peak_mib(size)
    print(f"peak memory: {small:.0f} MiB for a file of 4 MiB, {large:.0f} MiB for one of {size} MiB")
    assert 0 < large < small + 32


@pytest.mark.crash
def test_files_survive_kills(lab: Lab) -> None:
    count, kills = (1000, 50) if lab.options.full else (80, 4)
    generator = random.Random(2)
    bodies = {f"/get/{number}": generator.randbytes(generator.randint(0, 600_000)) for number in range(count)}
    served: set[str] = set()
    # The server lets only so many files through, so that no crawl can finish before its kill.
    allowed, changed = [0], threading.Condition()

    def gated(path: str) -> Callable[[], Iterable[bytes]]:
        def pieces() -> Iterable[bytes]:
            yield bodies[path][:300_000][:-1]
            with changed:
                changed.wait_for(lambda: path in served or len(served) < allowed[0])
                served.add(path)
            yield bodies[path][len(bodies[path][:300_000][:-1]) :]

        return pieces

    pages = {
        path: Reply(
            gated(path), BINARY, 200, {"Content-Disposition": f"inline; filename={n % 50}.bin"}, len(body)
        )
        for n, (path, body) in enumerate(bodies.items())
    }
    site = Site(lab, pages | {"/": links(*pages)})
    flags = (*FAST, "--concurrency", "8", "--save", "files", "-o", "items.jsonl", "--quiet")
    command = ("crawl", site.url, "--resume", "state", *flags)
    whole = set(bodies.values())

    def allow(number: int) -> None:
        with changed:
            allowed[0] = number
            changed.notify_all()

    for kill in range(1, kills + 1):
        process = start(lab, *command)
        requests = len(site.requests)
        wait_until("a request", lambda: len(site.requests) > requests, interval=0.005)  # noqa: B023
        allow(count * kill // (kills + 1))
        goal = allowed[0] - generator.randint(0, 8)
        wait_until("progress", lambda: len(served) >= goal, interval=0.001)  # noqa: B023
        process.kill()
        assert process.wait() == -signal.SIGKILL
        for path in files_in(lab.directory / "files"):
            assert os.path.basename(path)[0] == "." or (lab.directory / "files" / path).read_bytes() in whole
    allow(count)
    run(lab, *command)
    items = read_items(lab.directory / "items.jsonl")
    assert len(items) == count + 1
    assert saved(lab, items) == {site.url + path: body for path, body in bodies.items()}
    print(f"{count} files, {kills} kills, {len(site.requests)} requests")
