"""Both forms of WARC bodies, and replays."""

import gzip
import random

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
