"""Bodies above download_config.max_response_size, in archives, conversions and parsers."""

import hashlib
import io
import json
import os
import random
import re
import resource
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import BinaryIO

import pytest
from Content.content import pdf
from Content.sites import (
    FAST,
    Lab,
    Reply,
    Request,
    Site,
    Skip,
    crawl,
    files_in,
    links,
    read_items,
    run,
    start,
    wait_until,
    warnings,
)
from Encryption import marked
from harness import site_module
from Jobs.support import Fleet, summary
from Sinks.s3_servers import environment, moto
from warcio.archiveiterator import ArchiveIterator

MIB = 1 << 20
NOISE = random.Random(1).randbytes(MIB)
TEXT = "".join(f"{number},{number * number}\n" for number in range(80_000)).encode()[:MIB]


class Large:
    """A site whose home page links to one large file."""

    def __init__(self, lab: Lab, mib: int, block: bytes = NOISE, kind: str = "application/zip", **fields):
        self.mib, self.block, self.kind, self.fields = mib, block, kind, fields
        self.spans: list[str | None] = []
        self.url = lab.serve(self.respond).base_url

    def pieces(self, start: int = 0) -> Iterator[bytes]:
        for number in range(start // MIB, self.mib):
            yield (self.block[:-4] + number.to_bytes(4))[max(0, start - number * MIB) :]

    def respond(self, request: Request) -> Reply:
        if request.path != "/large":
            return links("/large") if request.path == "/" else Reply(status=404)
        self.spans.append(request.headers["Range"])
        size, start = self.mib * MIB, int((request.headers["Range"] or "bytes=0-")[6:-1])
        headers = {name.replace("_", "-"): value for name, value in self.fields.items()}
        if start:
            headers["Content-Range"] = f"bytes {start}-{size - 1}/{size}"
        return Reply(lambda: self.pieces(start), self.kind, 206 if start else 200, headers, size - start)

    def check(self, archive: BinaryIO) -> None:
        """The archive's digests are valid, and each of its responses for the file has all of it."""
        expected, found = hashlib.sha256(), set()
        for piece in self.pieces():
            expected.update(piece)
        for record in ArchiveIterator(archive, check_digests="raise"):
            digest, content = hashlib.sha256(), record.content_stream()
            while piece := content.read(MIB):
                digest.update(piece)
            if record.rec_type == "response" and record.rec_headers["WARC-Target-URI"].endswith("/large"):
                found.add((digest.digest(), record.rec_headers["WARC-Truncated"]))
        assert found == {(expected.digest(), None)}


def size_mib(lab: Lab, small: int = 24) -> int:
    return 1_000 if lab.options.full else small


def peak_mib(lab: Lab, *arguments: str) -> int:
    process, peak = start(lab, *arguments), 0
    # The kernel's own figure for a child would include this process's peak from before the exec.
    while process.poll() is None:
        if found := re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text()):
            peak = int(found[1]) // 1024
        time.sleep(0.005)
    assert process.returncode == 0
    return peak


@pytest.mark.parametrize(
    ("name", "flags", "options", "spans"),
    [
        ("a.warc.gz", [], {"block": TEXT, "kind": "text/csv"}, [None, None]),
        ("a.warc", [], {"ETag": '"1"', "Accept_Ranges": "bytes"}, [None, f"bytes={10 * MIB - 1024}-"]),
        ("a.warc.gz", ["--save", "files"], {}, [None]),
        ("a.warc.gz", ["--save", "files", "--save-type", "pdf", "--allow-empty"], {}, [None]),
    ],
    ids=["text", "ranges", "saved", "not-saved"],
)
def test_an_archive_has_a_large_body_whole(lab: Lab, name: str, flags, options, spans) -> None:
    site = Large(lab, 12, **options)
    done = run(lab, "crawl", site.url, *FAST, "-o", name, "-o", "items.jsonl", "--json", *flags)
    assert "response_size_limit" not in warnings(json.loads(done.stdout))
    assert '"truncated"' not in (lab.directory / "items.jsonl").read_text()
    assert site.spans == spans
    with open(lab.directory / name, "rb") as archive:
        site.check(archive)


@pytest.mark.parametrize(
    ("kind", "flags"),
    [
        ("video/mp4", []),
        ("application/zip", ["--set", "download_config.max_response_size=10MiB"]),
        ("application/zip", ["--allow-host", "*"]),
    ],
    ids=["video", "explicit", "open-crawl"],
)
def test_other_bodies_keep_their_cap(lab: Lab, kind: str, flags: list[str]) -> None:
    site = Large(lab, 12, kind=kind)
    start(lab, "crawl", site.url, *FAST, "-o", "a.warc", *flags).wait()
    assert site.spans == [None]
    assert b"WARC-Truncated: length" in (lab.directory / "a.warc").read_bytes()


@pytest.mark.sinks
def test_memory_does_not_grow_with_an_archived_body(lab: Lab) -> None:
    small, large = Large(lab, 1), Large(lab, size_mib(lab, 150))
    peaks = [peak_mib(lab, "crawl", site.url, *FAST, "-o", f"{site.mib}.warc.gz") for site in (small, large)]
    print(f"peak memory: {peaks[0]} MiB for a body of 1 MiB, {peaks[1]} MiB for one of {large.mib} MiB")
    assert 0 < peaks[1] <= peaks[0] + 100
    with open(lab.directory / f"{large.mib}.warc.gz", "rb") as archive:
        large.check(archive)


@pytest.mark.sinks
@pytest.mark.parametrize("name", ["a.warc", "a.warc.gz"])
@pytest.mark.parametrize("end", ["kill", "full-disk"])
def test_a_resume_cuts_a_large_torn_record(lab: Lab, name: str, end: str) -> None:
    site, path = Large(lab, size_mib(lab, 100)), lab.directory / name
    arguments = ["crawl", site.url, *FAST, "--state", "state", "-o", name]

    def limit_file_size() -> None:
        """The spool fits, but the archive has other records too."""
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (site.mib * MIB, site.mib * MIB))

    if end == "kill":
        process = start(lab, *arguments)
        wait_until("most of the record", lambda: path.exists() and path.stat().st_size > 66 * MIB, 300, 0.001)
        process.kill()
        process.wait()
    else:
        run(lab, *arguments, code=5, preexec_fn=limit_file_size)
    run(lab, "crawl", "--resume", "state")
    with open(path, "rb") as archive:
        site.check(archive)
    assert not list(lab.directory.glob("mocra-*"))


@pytest.mark.parametrize("output", ["--save=files", "-o=a.warc"])
def test_a_body_that_never_fits_is_a_certain_loss_and_can_be_retried(lab: Lab, output: str) -> None:
    reserve = shutil.disk_usage(lab.directory).free - 500 * MIB
    huge = Reply(lambda: [NOISE] * 12, "application/zip", length=1_000 * MIB)
    pages = {"/": links("/huge", "/small"), "/huge": huge, "/small": Reply(NOISE, "application/zip")}
    site = Site(lab, pages)
    flags = [output, "--state=state", "--patience=2s", f"--disk-reserve={reserve}", "-o=items.jsonl"]
    done = run(lab, "crawl", site.url, "--allow-private", "--delay=0", "--json", *flags, code=3)
    [warning] = json.loads(done.stdout)["warnings"]
    assert (warning["code"], warning["count"]) == ("no_disk_space", 1)
    assert warning["subject"] and "--retry-failed" in warning["remedy"]
    items = {item["url"].removeprefix(site.url): item for item in read_items(lab.directory / "items.jsonl")}
    assert items["/huge"]["error"] == "too_large" and "--disk-reserve" in items["/huge"]["message"]
    assert items["/small"]["bytes"] == MIB
    # The wait sends no request. An archive's body takes two for each attempt.
    assert site.paths.count("/huge") == (2 if "save" in output else 4)
    pages["/huge"] = pages["/small"]
    run(lab, "crawl", "--resume", "state", "--retry-failed")
    assert read_items(lab.directory / "items.jsonl")[-1]["bytes"] == MIB


def mount(lab: Lab, path: Path | str, size: str) -> None:
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", path], check=True)
    lab.callback(subprocess.run, ["umount", "--lazy", path], check=True)


@pytest.mark.unshare("--net", "--mount")
@pytest.mark.parametrize("length", [12 * MIB, None], ids=["sized", "unsized"])
def test_large_files_wait_for_space_while_other_pages_go_on(lab: Lab, length: int | None) -> None:
    (disk := lab.directory / "disk").mkdir()
    mount(lab, disk, "1035m")
    files = {f"/{n}.zip": Reply(lambda: [NOISE] * 12, "application/zip", length=length) for n in range(3)}
    site = Site(lab, files | {"/": links(*files, "/page"), "/page": links("/last"), "/last": links()})
    flags = ["--allow-private", "--delay=0", "--concurrency=1", "--disk-reserve=1Gi", "--no-state"]
    process = start(lab, "crawl", site.url, *flags, "--save=disk/files", "--strict")
    wait_until("the last page", lambda: "/last" in site.paths)
    assert set(files) <= set(site.paths) and not files_in(disk)
    subprocess.run(["mount", "-o", "remount,size=2g", disk], check=True)
    assert process.wait() == 0
    assert [path.stat().st_size for path in disk.rglob("*.zip")] == [12 * MIB] * 3


@pytest.mark.unshare("--net", "--mount")
@pytest.mark.parametrize("output", ["--save=files", "-o=a.warc"])
def test_slow_downloads_leave_memory_for_other_sites(lab: Lab, output: str) -> None:
    mount(lab, groups := Path("/sys/fs/cgroup"), "1m")
    (groups / "memory").mkdir()
    for name in "memory.max", "memory/memory.limit_in_bytes":
        (groups / name).write_text(str(256 * MIB))
    held, released = set(), threading.Event()
    lab.callback(released.set)

    def download(number: int) -> Iterator[bytes]:
        yield from [NOISE] * 11
        held.add(number)
        released.wait()
        yield NOISE

    def respond(request: Request) -> Reply:
        if request.path == "/":
            wait_until("all downloads", lambda: len(held) == len(hosts))
            return links("/last")
        if request.path == "/last":
            released.set()
        return links()

    replies = [Reply(partial(download, n), "application/zip", length=12 * MIB) for n in range(8)]
    hosts = [Site(lab, {"/a.zip": reply}, f"127.0.1.{n + 1}") for n, reply in enumerate(replies)]
    seeds = [lab.serve(respond).base_url, *(host.url + "/a.zip" for host in hosts)]
    patient = [f"--set=download_config.{name}_timeout_ms=120000" for name in ("idle", "first_byte")]
    process = start(lab, "crawl", *seeds, *FAST, *patient, "--no-state", output, "-o=items.jsonl")
    wait_until("the last page", released.is_set)
    assert process.wait() == 0
    assert [item["bytes"] for item in read_items(lab.directory / "items.jsonl")].count(12 * MIB) == 8
    # No download has timed out to make room. An archive's body takes two requests.
    assert {host.paths.count("/a.zip") for host in hosts} == {1 if "save" in output else 2}


@pytest.mark.sinks
def test_an_encrypted_archive_has_a_large_body_whole(lab: Lab) -> None:
    site, key = Large(lab, size_mib(lab, 12)), marked.new_key(lab)
    module = site_module("pages", site.url)
    del module["nodes"][0]["fields"]["title"]
    node = lab.node("node", {"modules": [module], "encryption": key})
    node.configure({"sinks": [{"type": "warc", "path": node.data / "runs/{run}/a.warc.gz"}]})
    run_id = node.start().dispatch("pages")
    node.wait_for_run(run_id, timeout=600)
    node.stop()
    path = node.data / "runs" / run_id / "a.warc.gz"
    with open(path, "rb") as archive:
        assert archive.read(64).startswith(marked.MAGICS)
    decrypting = marked.start(lab, "decrypt", path)
    site.check(decrypting.stdout)
    assert decrypting.wait() == 0


@pytest.mark.slow
@pytest.mark.sinks
def test_an_archive_in_s3_has_a_large_body_whole(lab: Lab) -> None:
    site, store = Large(lab, size_mib(lab)), moto()
    bucket, variables = store.bucket(), os.environ | environment(store.endpoint)
    run(lab, "crawl", site.url, *FAST, "--state", "state", "-o", f"s3://{bucket}/a.warc.gz", env=variables)
    site.check(io.BytesIO(b"".join(store.parts(bucket)[1].values())))


@pytest.mark.slow
@pytest.mark.sinks
def test_a_sharded_job_archives_a_large_body_whole(lab: Lab) -> None:
    site, store = Large(lab, size_mib(lab)), moto()
    bucket = store.bucket()
    fleet = Fleet(lab, {"jobs": {"prefixes": [f"s3://{bucket}/"]}}, size=2, shards=4, store=store)
    run_id = fleet.submit(site.url, "-o", f"s3://{bucket}/a.warc.gz", "--detach").stdout.strip()
    assert summary(fleet.submit("--attach", run_id, "--json"))["pages"] == 2
    keys = [key for key in store.keys(bucket) if key.endswith(".warc.gz")]
    site.check(io.BytesIO(b"".join(store.get(bucket, key) for key in keys)))


@pytest.mark.parametrize("flags", [[], ["-o", "files.tar"]], ids=["plain", "tar"])
def test_a_large_pdf_gives_its_text(lab: Lab, flags: list[str]) -> None:
    if not shutil.which("pdftotext"):
        raise Skip("pdftotext is not installed: run scripts/bootstrap --test")
    body = pdf("Large").replace(b"startxref", b" " * 12 * MIB + b"startxref")
    pages = {"/a.pdf": Reply(body, "application/pdf"), "/b.zip": Reply(NOISE * 12, "application/zip")}
    site = Site(lab, pages | {"/": links(*pages)})
    items, _ = crawl(lab, site, "--content", "text", "--whole-page", *flags)
    assert items["/a.pdf"]["text"] == "Large"
    assert site.paths.count("/b.zip") == 1


def test_a_large_pdf_gives_its_text_under_any_type(lab: Lab) -> None:
    if not shutil.which("pdftotext"):
        raise Skip("pdftotext is not installed: run scripts/bootstrap --test")
    body = pdf("Large").replace(b"startxref", b" " * 12 * MIB + b"startxref")
    vague = "application/octet-stream"
    documents = {"/get.php": Reply(body, vague), "/a.pdf": Reply(body, "text/plain")}
    others = {"/blob": Reply(NOISE * 12, vague), "/b.iso": Reply(NOISE * 12, vague)}
    site = Site(lab, documents | others | {"/": links(*documents), "/others": links(*others)})
    items, _ = crawl(lab, site, "--content", "text", "--whole-page")
    assert {(items[path]["text"], items[path].get("truncated")) for path in documents} == {("Large", None)}
    start(lab, "crawl", site.url + "/others", *FAST, "--content", "text", "-o", "others.jsonl").wait()
    cut = [item.get("truncated") for item in read_items(lab.directory / "others.jsonl")]
    assert cut == [None, True, True]
    assert site.paths.count("/b.iso") == 1


def test_a_reservation_at_the_end_of_a_large_pdf_keeps_it_from_the_archive(lab: Lab) -> None:
    def document(value: int) -> Reply:
        xmp = f"<</Subtype/XML>>stream\n<tdm:reservation>{value}</tdm:reservation>\nendstream"
        return Reply(b"%PDF-1.7\n" + b" " * 21 * MIB + xmp.encode(), "application/pdf")

    pages = {"/free.pdf": document(0), "/reserved.pdf": document(1)}
    items, _ = crawl(lab, Site(lab, pages | {"/": links(*pages)}), "--purpose=ai-train", "-o", "a.warc")
    assert set(items) == {"/", "/free.pdf"} and "truncated" not in items["/free.pdf"]
    archive = (lab.directory / "a.warc").read_bytes()
    assert b"reservation>0<" in archive and b"reservation>1<" not in archive


def test_html_and_json_are_parsed_beyond_the_default_size_unless_one_is_given(lab: Lab) -> None:
    data = Reply(json.dumps({"padding": "a" * 11 * MIB, "last": "end"}), "application/json")
    site = Site(lab, {"/": Reply(f"<!--{'a' * 11 * MIB}-->{links('/data').body}"), "/data": data})
    items, _ = crawl(lab, site, "--select", "last=json:$.last")
    assert items["/data"]["last"] == "end"
    flags = ["--select", "last=json:$.last", "--set", "download_config.max_response_size=100KiB"]
    start(lab, "crawl", site.url + "/data", *FAST, *flags, "-o", "cut.jsonl").wait()
    assert "truncated at 100" in read_items(lab.directory / "cut.jsonl")[0]["message"]
