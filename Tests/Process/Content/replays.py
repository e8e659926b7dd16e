"""Replays of mixed archives and of later passes, and streaming replay."""

import csv
import gzip
import io
import json
import random
import subprocess
import time
import urllib.request

import pytest
from Content.archives import capture
from Content.sites import FAST, Lab, Reply, Site, article, links, read_items, reader, run, wait_until
from harness import free_port
from Sinks.s3 import Mocra
from Sinks.s3_servers import Gateway, error, moto
from warcio.archiveiterator import ArchiveIterator


def record(kind: str, path: str, block: str = "", date: str = "10:00:00", **fields: str) -> bytes:
    lines = [f"WARC-{name.replace('_', '-')}: {value}\r\n" for name, value in fields.items()]
    head = f"WARC-Type: {kind}\r\nWARC-Target-URI: http://a.test{path}\r\nWARC-Date: 2025-01-01T{date}Z\r\n"
    return gzip.compress(
        f"WARC/1.1\r\n{head}{''.join(lines)}Content-Length: {len(block)}\r\n\r\n{block}\r\n\r\n".encode()
    )


def page(title: str) -> str:
    return f"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n\r\n<title>{title}</title>"


def replay(lab: Lab, *flags: object, data: bytes = b"", code: int = 0) -> tuple[list[dict], str]:
    command = [lab.binary, "replay", *map(str, flags)]
    done = subprocess.run(command, input=data, capture_output=True, cwd=lab.directory, timeout=600)
    assert done.returncode == code, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()], done.stderr.decode()


def titles(items: list[dict]) -> list[str]:
    return [item["title"] for item in items]


def test_another_tools_pages_replay_beside_our_own(lab: Lab) -> None:
    site = Site(lab, {"/": article("ours")})
    run(lab, "crawl", site.url, *FAST, "--no-state", "-o", "ours.warc.gz")
    again = gzip.decompress(record("response", "/", page("again"))).replace(
        b"http://a.test", site.url.encode()
    )
    (lab.directory / "theirs.warc.gz").write_bytes(capture("/a", "theirs"))
    (lab.directory / "again.warc").write_bytes(again)
    assert titles(replay(lab, "--warc=ours.warc.gz", "--warc=theirs.warc.gz")[0]) == ["ours", "theirs"]
    items, log = replay(lab, "--warc=again.warc", "--warc=ours.warc.gz")
    assert titles(items) == ["ours"] and "repeated captures skipped: 1" in log


@pytest.mark.parametrize("columns", ["markdown", "markdown,content_hash", "headline,markdown"])
def test_chosen_columns_have_the_values_of_whole_rows(lab: Lab, columns: str) -> None:
    answer = "<p>" + "The ferry leaves the harbour at noon, and it takes an hour to reach the island. " * 3
    body = f"<main><h1>Ferries</h1>{answer}<p>When does it return?</p><div hidden>{answer} Folded.</div>"
    (lab.directory / "a.warc.gz").write_bytes(record("response", "/", page("Ferries") + body))
    flags = ["--warc", "a.warc.gz", "--content", "markdown", "--whole-page"]
    [item], _ = replay(lab, *flags)
    assert "Folded" in item["markdown"]
    replay(lab, *flags, "-o", "rows.csv", "--fields", columns)
    with open(lab.directory / "rows.csv", newline="") as rows:
        assert list(csv.DictReader(rows)) == [{name: item[name] for name in columns.split(",")}]
    replay(lab, *flags, "-o", "more.csv", "--fields", columns, "-o", "rows.jsonl")
    [beside] = read_items(lab.directory / "rows.jsonl")
    assert (beside["headline"], beside["content_hash"]) == ("Ferries", item["content_hash"])


@pytest.mark.parametrize("start", ["", "\ufeff", "<body class=a><body id=b>"])
def test_large_plain_records_keep_their_own_bodies(lab: Lab, start: str) -> None:
    sizes = [10, 70_000, 300_000, 5, 65_000, 200_000]
    data = b""
    for size in sizes:
        block = f"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n\r\n{start}<p>{'x' * size}<h1>{size}".encode()
        head = f"WARC-Type: response\r\nWARC-Target-URI: http://a.test/{size}\r\nContent-Length: {len(block)}"
        data += f"WARC/1.1\r\n{head}\r\n\r\n".encode() + block + b"\r\n\r\n"
    (lab.directory / "a.warc").write_bytes(data)
    items, _ = replay(lab, "--warc", "a.warc", "--select", "size=css:h1", "--select", "text=css:p")
    assert [(item["size"], item["text"]) for item in items] == [(str(size), "x" * size) for size in sizes]


def test_the_pages_of_another_module_are_counted(lab: Lab) -> None:
    site = Site(lab, {"/": article("site"), "/listed": article("listed")})
    run(lab, "crawl", site.url, *FAST, "--no-state", "-o", "site.warc.gz")
    run(
        lab, "crawl", "--from=-", "--list", *FAST, "--no-state", "-o=list.warc.gz", input=site.url + "/listed"
    )
    items, log = replay(lab, "--warc=site.warc.gz", "--warc=list.warc.gz")
    assert titles(items) == ["site"] and "other module" in log and "/listed" in log
    items, log = replay(lab, "--warc=list.warc.gz")
    assert titles(items) == ["listed"] and "warning" not in log


def test_a_chain_of_revisits_leads_to_its_own_payload(lab: Lab) -> None:
    unchanged = "http://netpreserve.org/warc/1.1/revisit/server-not-modified"
    head = "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nX-Own: yes\r\n\r\n"
    records = [
        record("response", "/a", page("old"), "10:00:00.1"),
        record("response", "/b", page("new"), "10:00:00.2", Record_ID="<urn:b>"),
        record("revisit", "/a", head, "10:00:00.3", Refers_To="<urn:b>", Record_ID="<urn:a>"),
        record("revisit", "/a", "", "10:00:00.4", Profile=unchanged),
        record("revisit", "/c", "", Refers_To="<urn:a>"),
        record("revisit", "/loop", "", Refers_To="<urn:2>", Record_ID="<urn:1>"),
        record("revisit", "/pool", "", Refers_To="<urn:1>", Record_ID="<urn:2>"),
    ]
    (lab.directory / "a.warc.gz").write_bytes(b"".join(records))
    items, log = replay(lab, "--warc=a.warc.gz", "--select=own=header:x-own", code=1)
    found = {item["url"][-2:]: (item["title"], item["own"]) for item in items}
    assert found == {"/a": ("new", "yes"), "/b": ("new", None), "/c": ("new", "yes")}
    assert "unreadable responses: 2" in log


@pytest.mark.parametrize("mode", [[], ["--stream"]])
def test_a_replay_reports_selectors_that_match_nothing(lab: Lab, mode: list[str]) -> None:
    (lab.directory / "a.warc.gz").write_bytes(record("response", "/a", page("ants")))
    flags = "--warc=a.warc.gz", "--select=price=css:.price", *mode
    items, log = replay(lab, *flags, code=3)
    assert titles(items) == ["ants"] and "no_items" in log
    _, log = replay(lab, *flags, "--select=name=css:title")
    assert "--select price" in log and "--select name" not in log and "no_items" not in log


def two_passes(lab: Lab, pause: float = 0) -> tuple[Site, dict[str, bytes]]:
    """`/` and `/index.html` are equal, and every page of the second pass is a 304."""
    pages = {f"/{n}": article(f"topic {n}") for n in range(5)}
    pages["/"] = pages["/index.html"] = article("home", more=str(links(*pages, "/index.html").body))
    site = Site(lab, pages)
    for reply in pages.values():
        reply.headers["ETag"] = '"1"'
    for name in "one.warc.gz", "two.warc.gz":
        run(lab, "crawl", site.url, *FAST, "--changes", "-o", name)
        time.sleep(pause)
        site.pages = dict.fromkeys(pages, Reply(status=304, headers={"ETag": '"1"'}))
    return site, {site.url + path: str(reply.body).encode() for path, reply in pages.items()}


def test_a_304_keeps_its_head_in_its_metadata(lab: Lab) -> None:
    _, pages = two_passes(lab)
    with (lab.directory / "two.warc.gz").open("rb") as file:
        found = [
            (each.rec_type, each.raw_stream.read()) for each in ArchiveIterator(file, check_digests="raise")
        ]
    assert found.count(("revisit", b"")) == len(pages)
    heads = [block for _, block in found if b"mocra-response-head: HTTP/1.1 304" in block]
    assert len(heads) == len(pages) and all(b'mocra-response-head: ETag: "1"' in head for head in heads)
    items, _ = replay(lab, "--warc=one.warc.gz", "--warc=two.warc.gz")
    assert {item["url"]: item["bytes"] for item in items} == {url: len(body) for url, body in pages.items()}


@pytest.mark.slow
@pytest.mark.sinks
@pytest.mark.parametrize("index", ["ours", "pywb's"])
def test_pywb_serves_both_passes(lab: Lab, index: str) -> None:
    manager, port = reader("wb-manager"), free_port()
    # An index has whole seconds.
    _, pages = two_passes(lab, pause=1)
    for arguments in ["init", "all"], ["add", "all", "one.warc.gz", "two.warc.gz"]:
        subprocess.run([manager, *arguments], cwd=lab.directory, check=True, capture_output=True)
    if index == "ours":
        lines = [line for name in ("one", "two") for line in (lab.directory / f"{name}.cdxj").open("rb")]
        (lab.directory / "collections/all/indexes/index.cdxj").write_bytes(b"".join(sorted(lines)))
    server = subprocess.Popen([reader("wayback"), "-b", "127.0.0.1", "-p", str(port)], cwd=lab.directory)
    lab.callback(server.wait)
    lab.callback(server.kill)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def get(path: str) -> bytes | None:
        try:
            return opener.open(f"http://127.0.0.1:{port}/{path}", timeout=60).read()
        except OSError:
            return None

    wait_until("pywb", lambda: get(""))
    for year in 2000, 2999:
        assert {url: get(f"all/{year}id_/{url}") for url in pages} == pages


@pytest.mark.parametrize("layout", ["members", "plain", "whole"])
def test_a_stream_has_a_row_for_every_capture(lab: Lab, layout: str) -> None:
    data = b"".join(
        [
            record("response", "/a", page("old"), Record_ID="<urn:a>"),
            capture("/a", "new"),
            record("revisit", "/b", Refers_To="<urn:a>"),
            record("revisit", "/c", Refers_To="<urn:absent>"),
        ]
    )
    data = data if layout == "members" else gzip.decompress(data)
    data = gzip.compress(data) if layout == "whole" else data
    items, log = replay(lab, "--stream", "--warc=-", data=data, code=3)
    assert titles(items) == ["old", "new", "old"] and "revisit records were skipped" in log
    assert "add --stream" in replay(lab, "--warc=-", data=data, code=2)[1]


def test_an_archive_that_is_cut_off_fails_a_stream_and_is_otherwise_a_loss(lab: Lab) -> None:
    first, second = capture("/a", "a"), capture("/b", "b")
    for data in [first + second[:cut] for cut in (1, 40, -1)] + [gzip.decompress(first + second)[:-100]]:
        items, log = replay(lab, "--stream", "--warc=-", data=data, code=1)
        assert titles(items) == ["a"] and "cut off: 1" in log
    (lab.directory / "cut.warc.gz").write_bytes(first + second[:-9])
    (lab.directory / "whole.warc.gz").write_bytes(first)
    replay(lab, "--stream", "--warc=cut.warc.gz", code=1)
    assert titles(replay(lab, "--warc=cut.warc.gz", code=3)[0]) == ["a"]
    assert "without a record" in replay(lab, "--stream", "--warc=whole.warc.gz", "--warc=-", code=1)[1]


def test_a_stream_that_is_no_archive_loses_no_other(lab: Lab) -> None:
    (lab.directory / "a.warc.gz").write_bytes(capture("/a", "a"))
    flags = "--stream", "--warc=a.warc.gz", "--warc=-", "--warc=a.warc.gz", "-o=rows.jsonl.gz"
    assert "not valid WARC" in replay(lab, *flags, data=b"<html>503</html>", code=1)[1]
    assert gzip.decompress((lab.directory / "rows.jsonl.gz").read_bytes()).count(b"\n") == 2


def test_a_whole_stream_with_losses_has_its_own_exit_code(lab: Lab) -> None:
    assert "cut off" not in replay(lab, "--stream", "--warc=-", data=record("warcinfo", ""), code=3)[1]
    first, second = (gzip.decompress(record("response", f"/{name}", page(name))) for name in "ab")
    length = len(page("a"))
    for wrong in length - 12, length + 100:
        damaged = first.replace(b"Length: %d" % length, b"Length: %d" % wrong)
        items, log = replay(lab, "--stream", "--warc=-", data=damaged + second, code=3)
        assert titles(items) == ["b"] and "Content-Length" in log


def test_every_capture_has_a_row_or_is_counted(lab: Lab) -> None:
    blocks = {"/robots.txt": page("rules"), "/docs/robots.txt": page("docs")}
    blocks["/draft"] = page("draft") + "<meta name=robots content=noindex>"
    data = b"".join(record("response", path, block) for path, block in blocks.items())
    items, log = replay(lab, "--stream", "--warc=-", data=data)
    assert titles(items) == ["docs"] and "1 noindex page skipped" in log


def large_archive(count: int) -> bytes:
    """Its pages do not compress well, and some are stored with a gzip signature in them."""
    dice = random.Random(1)
    records = [
        record("response", f"/{n}", page(str(n)) + dice.randbytes(40 << n % 12).hex(), Record_ID=f"<urn:{n}>")
        for n in range(count)
    ]
    records[3] = gzip.compress(gzip.decompress(records[3]).replace(b"<title>", b"\x1f\x8b\x08\0<p>"), 0)
    return b"".join(records)


@pytest.mark.parametrize("flags", [["--warc=a.warc.gz"], ["--stream", "--warc=-"]])
def test_warcio_finds_each_rows_record(lab: Lab, flags: list[str]) -> None:
    data = large_archive(40)
    (lab.directory / "a.warc.gz").write_bytes(data)
    replay(lab, *flags, "--record-fields", "-o=rows.csv", data=data)
    rows = list(csv.DictReader((lab.directory / "rows.csv").open()))
    assert len(rows) == 40 and {row["warc_file"] for row in rows} == {flags[-1].removeprefix("--warc=")}
    for row in rows:
        piece = data[int(row["warc_offset"]) :][: int(row["warc_length"])]
        (head,) = [each.rec_headers for each in ArchiveIterator(io.BytesIO(piece))]
        assert (head["WARC-Record-ID"], head["WARC-Target-URI"]) == (row["warc_record_id"], row["url"])
        assert gzip.decompress(piece).count(b"WARC/1.1") == 1
    taken = replay(lab, *flags, "--record-fields", "--select=warc_file=css:a", code=2)[1]
    assert "choose another name" in taken


def test_a_rotated_replay_is_complete_only_with_its_whole_input(lab: Lab) -> None:
    data = large_archive(40)
    for end, code, name in (None, 0, "manifest"), (-9, 1, "manifest.partial"):
        replay(lab, "--stream", "--warc=-", "--rotate=1kB", "-o=rows.jsonl", data=data[:end], code=code)
        (path,) = lab.directory.glob("_rows*")
        parts = [lab.directory / part["key"] for part in json.loads(path.read_text())["parts"]]
        assert path.name == f"_rows.jsonl.{name}.json" and len(parts) > 3
        assert sum(len(read_items(part)) for part in parts) == 40 - code


@pytest.mark.slow
@pytest.mark.sinks
def test_objects_are_streamed_in_ranges(lab: Lab) -> None:
    store, gateway, data = moto(), Gateway(lab), large_archive(700)
    bucket = store.bucket()
    assert len(data) > 8 << 20
    store.client.put_object(Bucket=bucket, Key="all/a.warc.gz", Body=data)
    flags = ["replay", "--stream", f"--warc=s3://{bucket}/all/", "--record-fields", "-o=rows.jsonl"]
    faults = []

    def fail_later_ranges(call):
        is_later = not call.headers.get("Range", "bytes=0-").startswith("bytes=0-")
        return faults.pop() if is_later and faults else gateway.forward(call)

    gateway.fault = fail_later_ranges
    faults.append(error(503, "SlowDown"))
    Mocra(lab, gateway.endpoint, *flags, TMPDIR="/nonexistent").wait()
    rows = read_items(lab.directory / "rows.jsonl")
    assert len(rows) == 700 and not faults
    assert {row["warc_file"] for row in rows} == {f"s3://{bucket}/all/a.warc.gz"}
    faults.append(error(412, "PreconditionFailed"))
    Mocra(lab, gateway.endpoint, *flags).wait(1, "to its end")
    written = (lab.directory / "rows.jsonl").read_bytes()
    Mocra(lab, gateway.endpoint, *flags[:2], f"--warc=s3://{bucket}/none.warc", flags[-1]).wait(
        2, "none.warc"
    )
    assert written and (lab.directory / "rows.jsonl").read_bytes() == written
