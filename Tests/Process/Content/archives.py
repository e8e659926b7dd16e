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
