"""Records that reuse a server's deflate stream, in other tools' readers and in replays."""

import gzip
import json
import random
import struct
import subprocess
import zlib

import fastwarc
from Content.sites import Lab, Reply, Site, crawl, links, read_items, run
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
    path = lab.directory / "a.warc.gz"
    subprocess.run(["gzip", "-t", path], check=True)
    found = {}
    with path.open("rb") as file:
        for record in ArchiveIterator(file, check_digests="raise"):
            if record.rec_type == "response":
                found[record.rec_headers["WARC-Target-URI"]] = record.raw_stream.read()
    with path.open("rb") as file:
        records = fastwarc.ArchiveIterator(file, record_types=fastwarc.WarcRecordType.response)
        assert {record.headers["WARC-Target-URI"]: record.reader.read() for record in records} == found
    stored = path.read_bytes()
    for line in (lab.directory / "a.cdxj").read_text().splitlines():
        entry = json.loads(line.split(" ", 2)[2])
        content = zlib.decompress(stored[int(entry["offset"]) :][: int(entry["length"])], 31)
        assert content.endswith(found[entry["url"]] + b"\r\n\r\n")
    run(lab, "replay", "--warc", path, "-o", "again.jsonl")
    again = read_items(lab.directory / "again.jsonl")
    assert {item["url"].removeprefix(site.url): item for item in again} == items
    return {path: found[site.url + path] for path in bodies}, stored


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
