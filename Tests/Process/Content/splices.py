"""Records that reuse a server's deflate stream, in other tools' readers and in replays."""

import gzip
import json
import random
import struct
import subprocess
import threading
import zlib

import fastwarc
import pytest
from Content.sites import FAST, Lab, Reply, Site, crawl, links, read_items, run, start, wait_until
from warcio.archiveiterator import ArchiveIterator

HEADER = b"\x1f\x8b\x08\0\0\0\0\0\0\x03"
EMPTY_STORED = b"\0\0\0\xff\xff"


def page(dice: random.Random) -> bytes:
    words = [dice.randbytes(dice.randint(3, 9)).hex() for _ in range(60)]
    return f"<title>{words[0]}</title><p>{' '.join(dice.choices(words, k=dice.randint(2000, 5000)))}".encode()


def member(stream: bytes, text: bytes, header: bytes = HEADER) -> bytes:
    return header + stream + struct.pack("<II", zlib.crc32(text), len(text))


def blocks(text: bytes, level: int = 6, strategy: int = 0, end: int = zlib.Z_SYNC_FLUSH) -> bytes:
    packer = zlib.compressobj(level, wbits=-15, strategy=strategy)
    return packer.compress(text) + packer.flush(end)


def ending(count: int, is_stored: bool) -> bytes:
    """A fixed block of `count` 9-bit literals, and an empty last block. Its padding bits are ones."""
    bits = "010" + "1" * 9 * count + "0" * 7 + ("100" if is_stored else "110" + "0" * 7)
    bits += "1" * (-len(bits) % 8)
    return int(bits[::-1], 2).to_bytes(len(bits) // 8, "little") + EMPTY_STORED[1:] * is_stored


def archive(lab: Lab, bodies: dict[str, bytes]) -> tuple[dict[str, bytes], bytes]:
    """Crawls gzip bodies. Returns what all readers find in their records, and the file."""
    pages = {path: Reply(body, headers={"Content-Encoding": "gzip"}) for path, body in bodies.items()}
    site = Site(lab, {**pages, "/": links(*pages)})
    items, _ = crawl(lab, site, "-o", "a.warc.gz", "--no-state")
    run(lab, "replay", "--warc", "a.warc.gz", "-o", "again.jsonl")
    again = read_items(lab.directory / "again.jsonl")
    assert {item["url"].removeprefix(site.url): item for item in again} == items
    return read_archive(lab, site)


def read_archive(lab: Lab, site: Site) -> tuple[dict[str, bytes], bytes]:
    path = lab.directory / "a.warc.gz"
    subprocess.run(["gzip", "-t", path], check=True)
    found = {}
    with path.open("rb") as file:
        for record in ArchiveIterator(file, check_digests="raise"):
            if record.rec_type == "response":
                found[record.rec_headers["WARC-Target-URI"]] = record.raw_stream.read()
    with path.open("rb") as file:
        # It skips a record whose block digest is wrong.
        records = fastwarc.ArchiveIterator(file, fastwarc.WarcRecordType.response, verify_digests=True)
        assert {record.headers["WARC-Target-URI"]: record.reader.read() for record in records} == found
    stored = path.read_bytes()
    for line in (lab.directory / "a.cdxj").read_text().splitlines():
        entry = json.loads(line.split(" ", 2)[2])
        content = zlib.decompress(stored[int(entry["offset"]) :][: int(entry["length"])], 31)
        assert content.endswith(found[entry["url"]] + b"\r\n\r\n")
    return {path: found[site.url + path] for path in site.pages if path != "/"}, stored


def test_every_block_type_and_bit_offset_is_spliced(lab: Lab) -> None:
    dice = random.Random(1)
    cases = []
    for count in range(8):
        for is_stored in False, True:
            text = page(dice)
            stream = blocks(text[:99], 0) + blocks(text[99:999], 6, zlib.Z_FIXED) + blocks(text[999:])
            cases.append((stream + ending(count, is_stored), text + b"\xff" * count))
    for level in range(1, 10):
        for strategy in zlib.Z_DEFAULT_STRATEGY, zlib.Z_FIXED:
            text = page(dice)
            cases.append((blocks(text, level, strategy, zlib.Z_FINISH), text))
    # More empty blocks than a reader's buffer holds, and a gzip signature inside the stream.
    text = page(dice) + b" " * 400_000
    cases.append((blocks(text) + EMPTY_STORED * 30_000 + blocks(HEADER, 0, 0, zlib.Z_FINISH), text + HEADER))
    headers = [HEADER, HEADER[:3] + b"\x1c" + HEADER[4:] + b"\2\0abname\0comment\0"]
    bodies = {f"/{n}": member(*case, dice.choice(headers)) for n, case in enumerate(cases)}
    found, stored = archive(lab, bodies)
    for number, (stream, text) in enumerate(cases):
        assert found[f"/{number}"] == text, number
        assert stream[1:-20] in stored, number


def test_other_gzip_bodies_are_compressed_again(lab: Lab) -> None:
    dice = random.Random(2)
    forms = {
        "/members": lambda text: gzip.compress(text[:9000]) + gzip.compress(text[9000:]),
        "/empty-first": lambda text: gzip.compress(b"") + gzip.compress(text),
        "/empty-last": lambda text: gzip.compress(text) + gzip.compress(b""),
        "/trailer-twice": lambda text: gzip.compress(text) + gzip.compress(text)[-8:],
        "/no-trailer": lambda text: gzip.compress(text)[:-8],
        "/truncated": lambda text: HEADER + blocks(text),
        "/uncompressed": lambda text: gzip.compress(text, 0),
    }
    texts = {path: page(dice) for path in forms}
    bodies = {path: form(texts[path]) for path, form in forms.items()}
    found, stored = archive(lab, bodies | {"/empty": gzip.compress(b"")})
    assert found == texts | {"/empty": b""}
    assert [path for path, body in bodies.items() if body[100:300] in stored] == []


def test_a_chain_of_pages_is_archived_although_no_batch_fills(lab: Lab) -> None:
    wide = {f"/{number}": Reply(f"<p>{number}" * number) for number in range(100)}
    chain = {f"/next{number}": links(f"/next{number + 1}") for number in range(50)}
    site = Site(lab, {"/": links(*wide, "/next0"), **wide, **chain, "/next50": Reply("<p>End")})
    crawl(lab, site, "-o", "a.warc.gz", "--no-state")
    found, _ = read_archive(lab, site)
    assert {path: body.decode() for path, body in found.items()} == {
        path: reply.body for path, reply in site.pages.items() if path != "/"
    }


@pytest.mark.crash
def test_spliced_records_survive_kills(lab: Lab) -> None:
    dice = random.Random(3)
    kills = 50 if lab.options.full else 2
    texts = {f"/{number}": page(dice) for number in range(60 * (kills + 1))}
    coding = {"Content-Encoding": "gzip"}
    pages = {path: Reply(gzip.compress(text, 1), headers=coding) for path, text in texts.items()}
    site = Site(lab, {**pages, "/": links(*pages)})
    # The server answers only so many new URLs, so that no crawl can finish before its kill.
    served: set[str] = set()
    allowed, changed = 0, threading.Condition()

    def admit(path: str) -> None:
        with changed:
            changed.wait_for(lambda: path in served or len(served) < allowed)
            served.add(path)

    def allow(count: int) -> None:
        nonlocal allowed
        with changed:
            allowed += count
            changed.notify_all()

    site.observers.append(lambda request: admit(request.path))
    lab.callback(allow, len(pages))
    first = (site.url + "/", *FAST, "-o", "items.jsonl", "-o", "a.warc.gz", "--state", "state")
    for number in range(kills):
        allow(dice.randint(40, 60))
        process = start(lab, "crawl", *(("--resume", "state") if number else first), "--quiet")
        wait_until("the allowed pages to be requested", lambda: len(served) == allowed)
        process.kill()
        process.wait()
    allow(len(pages))
    run(lab, "crawl", "--resume", "state")
    found, stored = read_archive(lab, site)
    assert found == texts
    assert [path for path, reply in pages.items() if reply.body[11:500] not in stored] == []
