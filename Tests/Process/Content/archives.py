"""Both forms of WARC bodies, and replays."""

import gzip
import random
import zlib

from Content.sites import Lab, Reply, Site, crawl, links, read_items, run
from warcio.archiveiterator import ArchiveIterator


def test_bodies_as_received_read_and_replay_like_decoded_ones(lab: Lab) -> None:
    dice = random.Random(1)
    texts = {f"/{n}": f"<title>Page {n}</title><p>{dice.randbytes(20 << n % 12).hex()}" for n in range(40)}
    texts["/copy"] = texts["/11"]
    packed = {path: gzip.compress(text.encode(), mtime=0) for path, text in texts.items()}
    pages = {path: Reply(body, headers={"Content-Encoding": "gzip"}) for path, body in packed.items()}
    site = Site(lab, {**pages, "/": links(*texts)})
    for form in "decoded", "received":
        name = f"{form}.warc.gz"
        items, _ = crawl(lab, site, "-o", name, "--warc-bodies", form, "--no-state")
        assert (packed["/10"] in gzip.decompress((lab.directory / name).read_bytes())) == (form == "received")
        bodies, revisits = {}, []
        with (lab.directory / name).open("rb") as file:
            for record in ArchiveIterator(file, check_digests="raise"):
                path = record.rec_headers.get("WARC-Target-URI", "").removeprefix(site.url)
                if record.rec_type == "revisit":
                    revisits.append(path)
                elif record.rec_type == "response" and path in texts:
                    assert record.rec_headers["WARC-Identified-Payload-Type"] == "text/html"
                    bodies[path] = record.content_stream().read().decode()
        assert revisits == ["/copy"] and bodies | {"/copy": bodies["/11"]} == texts
        run(lab, "replay", "--warc", name, "-o", "again.jsonl")
        again = read_items(lab.directory / "again.jsonl")
        assert {item["url"].removeprefix(site.url): item for item in again} == items


def test_bodies_that_readers_disagree_about_are_stored_decoded(lab: Lab) -> None:
    text = b"<title>Page</title>" + random.Random(1).randbytes(200).hex().encode()
    codings = {
        "/members": ("gzip", gzip.compress(text[:50]) + gzip.compress(text[50:])),
        "/trailing": ("gzip", gzip.compress(text) + b"\n"),
        "/chained": ("gzip, gzip", gzip.compress(gzip.compress(text))),
        "/deflate": ("deflate", zlib.compress(text)),
    }
    pages = {path: Reply(body, headers={"Content-Encoding": name}) for path, (name, body) in codings.items()}
    site = Site(lab, {**pages, "/": links(*pages)})
    crawl(lab, site, "-o", "a.warc.gz", "--warc-bodies", "received", "--no-state")
    bodies, accepted = {}, set()
    with (lab.directory / "a.warc.gz").open("rb") as file:
        for record in ArchiveIterator(file):
            path = record.rec_headers.get("WARC-Target-URI", "").removeprefix(site.url)
            if path in pages and record.rec_type == "response":
                bodies[path] = record.raw_stream.read()
            elif path in pages and record.rec_type == "request":
                accepted.add(record.http_headers["Accept-Encoding"])
    assert bodies == dict.fromkeys(pages, text) and accepted == {"gzip"}


def test_two_archives_cannot_share_an_index(lab: Lab) -> None:
    done = run(lab, "crawl", "http://127.0.0.1:1/", "-o", "a.warc.gz", "-o", "a.warc", code=2)
    assert "share the index a.cdxj" in done.stderr


def test_the_payload_type_comes_from_the_body(lab: Lab) -> None:
    html = "text/html"
    cases = [
        (b"\x89PNG\r\n\x1a\n\0\0", html, "image/png"),
        (b"PK\3\4\0\0", html, "application/zip"),
        (b"PK\3\4\0\0", "application/epub+zip", "application/epub+zip"),
        (b"\0\1\2<p>", html, None),
        (b'{"text": "<p>"}', html, None),
        (b'{"text": "<p>"}', "application/json", "application/json"),
        (b"Not found", "image/png", None),
        (b"<!DOCTYPE html><p>", "application/pdf", html),
        (b"<p>Text", "binary/octet-stream", html),
        (b"<p>Text", "text/markdown", "text/markdown"),
        (b"\n" * 5000 + b"<meta charset=utf-8>", html, html),
        (b"Notice: undefined index<html>", html, html),
        ("<title>Поезд</title>".encode("utf-16"), html, html),
        (b'<?xml version="1.0"?><html>', html, html),
        (b'<?xml version="1.0"?><rss>', html, "application/xml"),
        (b"<!-- icon --><svg/>", "image/svg+xml", "image/svg+xml"),
    ]
    pages = {f"/{n}": Reply(body, headers={"Content-Type": sent}) for n, (body, sent, _) in enumerate(cases)}
    site = Site(lab, {**pages, "/": links(*pages)})
    crawl(lab, site, "-o", "a.warc", "--no-state")
    with (lab.directory / "a.warc").open("rb") as file:
        heads = [record.rec_headers for record in ArchiveIterator(file) if record.rec_type == "response"]
    types = {head["WARC-Target-URI"]: head.get("WARC-Identified-Payload-Type") for head in heads}
    for path, case in zip(pages, cases, strict=True):
        assert types[site.url + path] == case[2], case


def capture(path: str, title: str) -> bytes:
    """A record that is large enough for a replay's first pass to skip its body."""
    block = f"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n\r\n<title>{title}</title>{'text ' * 9000}"
    fields = f"WARC-Type: response\r\nContent-Length: {len(block)}\r\nWARC-Target-URI: http://a.test{path}"
    return gzip.compress(f"WARC/1.1\r\n{fields}\r\n\r\n{block}\r\n\r\n".encode())


def replayed_titles(lab: Lab, source: str, code: int = 0) -> list[str]:
    run(lab, "replay", "--warc", source, "-o", "again.jsonl", code=code)
    return [item["title"] for item in read_items(lab.directory / "again.jsonl")]


def test_a_directory_replays_its_archives_in_order(lab: Lab) -> None:
    folder = lab.directory / "all"
    (folder / "later").mkdir(parents=True)
    (folder / "1.cdxj").write_text("an index")
    assert "no .warc, .warc.gz" in run(lab, "replay", "--warc", "all", code=2).stderr
    (folder / "later/3.warc.gz").write_bytes(capture("/a", "new"))
    (folder / "2.warc").write_bytes(gzip.decompress(capture("/c", "c")))
    (folder / "1.warc.gz").write_bytes(capture("/a", "old") + capture("/b", "b"))
    (lab.directory / "link").symlink_to("all")
    for source in "all", "all/", "link":
        assert replayed_titles(lab, source) == ["b", "c", "new"]


def test_a_damaged_body_is_reported_and_replaces_no_capture(lab: Lab) -> None:
    for path in "/a", "/other":
        damaged = bytearray(capture(path, "damaged"))
        damaged[-8] ^= 1
        (lab.directory / "a.warc.gz").write_bytes(capture("/a", "a") + damaged + capture("/b", "b"))
        assert replayed_titles(lab, "a.warc.gz", code=1) == ["a", "b"]
