"""Replays of zstd archives, WACZ packages and WET files, whole and cut."""

import gzip
import random
import struct
import subprocess
import zipfile
import zlib

import pytest
from Commands.formats import zipped, zstd
from Content.replays import page, record, replay, titles
from Content.sites import Lab

MODES = pytest.mark.parametrize("mode", [[], ["--stream"]], ids=["seeking", "stream"])


def plain(name: str, **fields: str) -> bytes:
    return gzip.decompress(record("response", "/" + name, page(name), **fields))


def with_dictionary(lab: Lab, records: list[bytes], compressed: bool) -> bytes:
    for number in range(40):
        (lab.directory / f"sample{number}").write_bytes(plain(f"sample {number}"))
    path = lab.directory / "dictionary"
    train = ["zstd", "-qf", "--train", "--maxdict=1024", "-o", path, *lab.directory.glob("sample*")]
    subprocess.run(train, check=True, capture_output=True)
    stored = zstd(path.read_bytes()) if compressed else path.read_bytes()
    frames = b"".join(zstd(each, "-D", str(path)) for each in records)
    return b"\x5d\x2a\x4d\x18" + struct.pack("<I", len(stored)) + stored + frames


@MODES
def test_zstd_archives_replay_in_every_framing(lab: Lab, mode: list[str]) -> None:
    revisit = record("revisit", "/c", Refers_To="<urn:b>", date="11:00:00")
    records = [plain("a"), plain("b", Record_ID="<urn:b>"), gzip.decompress(revisit)]
    whole = b"".join(records)
    forms = {
        "records": b"".join(map(zstd, records)),
        "whole": zstd(whole),
        "pieces": b"".join(zstd(whole[start : start + 50]) for start in range(0, len(whole), 50)),
        "dictionary": with_dictionary(lab, records, compressed=False),
        "compressed dictionary": with_dictionary(lab, records, compressed=True),
    }
    for form, data in forms.items():
        (lab.directory / "a.warc.zst").write_bytes(data)
        assert titles(replay(lab, "--warc=a.warc.zst", *mode)[0]) == ["a", "b", "b"], form


def test_a_damaged_zstd_frame_costs_only_its_record(lab: Lab) -> None:
    first, second, third = (zstd(plain(name)) for name in "abc")
    for data, found, problem in [
        (first + second[:-1] + bytes([second[-1] ^ 1]) + third, "ac", "zstd data"),
        (first + second[:30] + third, "ac", f"byte {len(first)}"),
        (first + second[:30], "a", "truncated"),
    ]:
        items, log = replay(lab, "--stream", "--warc=-", data=data, code=1 if found == "a" else 3)
        assert titles(items) == list(found) and problem in log, log


@MODES
def test_a_package_replays_its_archives(lab: Lab, mode: list[str]) -> None:
    inner = zipped({"archive/c.warc": plain("c")})
    files = {"archive/a.warc.gz": gzip.compress(plain("a")), "datapackage.json": b"{}"}
    files |= {"archive/b.warc": plain("b"), "more.wacz": inner}
    package = zipped(files, zipfile.ZIP_STORED)
    (lab.directory / "crawl.wacz").write_bytes(package)
    items, _ = replay(lab, "--warc=crawl.wacz", "--record-fields", *mode)
    assert titles(items) == ["a", "b", "c"] and items[0]["warc_file"] == "crawl.wacz#archive/a.warc.gz"
    (lab.directory / "cut.wacz").write_bytes(package[: package.index(b"more.wacz") - 20])
    items, log = replay(lab, "--warc=cut.wacz", *mode, code=1 if mode else 3)
    assert titles(items) == ["a", "b"] and "cut.wacz: the ZIP data is damaged or cut off" in log, log
    (lab.directory / "other.zip").write_bytes(zipped({"a.txt": b"a"}))
    assert "has no WARC file" in replay(lab, "--warc=other.zip", *mode, code=2)[1]


def test_a_directory_names_what_it_skips_and_prefers_a_page_to_its_text(lab: Lab) -> None:
    def text(path: str, kind: str = "text/plain") -> bytes:
        data = gzip.decompress(record("conversion", path, "Only the text"))
        return data.replace(b"Content-Length", f"Content-Type: {kind}\r\nContent-Length".encode())

    (folder := lab.directory / "all" / "inner").mkdir(parents=True)
    (folder / "a.warc.zst").write_bytes(zstd(plain("a")))
    (folder / "a.warc.wet.gz").write_bytes(gzip.compress(text("/a") + text("/b") + text("/c", "image/png")))
    (folder / "a.arc.gz").write_bytes(b"")
    items, log = replay(lab, "--warc=all", "--content=text", "--quiet")
    found = {item["url"][-1]: (item["title"], item["content_type"]) for item in items}
    assert found == {"a": ("a", "text/html"), "b": (None, "text/plain")}, items
    assert items[0]["text"].strip() == "Only the text"
    assert [line for line in log.splitlines() if "not named" in line] == [
        'mocra: skipped "all/inner/a.arc.gz": it is not named like an archive'
    ]


def test_every_cut_file_is_named(lab: Lab) -> None:
    (lab.directory / "all").mkdir()
    for number in range(12):
        (lab.directory / f"all/{number}.warc").write_bytes(plain(str(number)) + plain("cut")[:-20])
    assert replay(lab, "--warc=all", code=3)[1].count("is truncated") == 12


def test_a_bomb_is_refused_by_name_and_a_large_page_is_not(lab: Lab) -> None:
    def packed(name: str, filler: bytes) -> bytes:
        body = zlib.compress(f"<title>{name}</title><!--".encode() + filler, wbits=31)
        block = b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Encoding: gzip\r\n\r\n" + body
        head = f"WARC/1.1\r\nWARC-Type: response\r\nWARC-Target-URI: http://a.test/{name}\r\n"
        return f"{head}Content-Length: {len(block)}\r\n\r\n".encode() + block + b"\r\n\r\n"

    varied = b"".join(b"%040d" % number for number in random.Random(1).sample(range(10**9), 300_000))
    data = packed("bomb", b" " * (30 << 20)) + packed("sparse", b" " * (2 << 20)) + packed("large", varied)
    items, log = replay(lab, "--stream", "--warc=-", data=data, code=3)
    assert titles(items) == ["sparse", "large"] and "decompression ratio" in log
