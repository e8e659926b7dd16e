"""Files in tar shards, and the syncs of files in a directory."""

import hashlib
import json
import os
import random
import re
import resource
import shutil
import signal
import subprocess
import tarfile
import time
from pathlib import Path

import pytest
from Commands.support import preloading
from Content.content import pdf
from Content.sites import FAST, Lab, Reply, Site, Skip, links, read_items, reader, run, start, wait_until
from harness import ROOT
from serving import Gate
from Sinks.s3 import Mocra
from Sinks.s3_servers import Gateway, MinIO, error

PNG = b"\x89PNG\r\n\x1a\n"
LIST = ("crawl", "--from=list.csv", "--list", *FAST, "--state=state", "-o=rows.jsonl")


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def images(count: int) -> dict[str, Reply]:
    """Their sizes lie around a tar block and around the size from which a body waits on disk."""
    dice = random.Random(count)
    sizes = [0, 503, 504, 505, 3_000, 20_000] * 4 + [300_000, 1_300_000]
    return {f"/{n}": Reply(PNG + dice.randbytes(sizes[n % len(sizes)]), "image/png") for n in range(count)}


def listed(lab: Lab, pages: dict[str, Reply], *more: str) -> Site:
    site = Site(lab, pages)
    rows = "".join(f"{site.url}{path},caption {n}\n" for n, path in enumerate([*pages, *more]))
    (lab.directory / "list.csv").write_text("url,caption\n" + rows)
    return site


def samples(path: Path) -> dict[str, tuple[str, dict]]:
    """By key, the body's name and the metadata. It checks the layout, and each body against its hash."""
    found = {}
    with tarfile.open(path, "r:") as shard:
        members = shard.getmembers()
        for body, metadata in zip(members[::2], members[1::2], strict=True):
            key, facts = body.name.partition(".")[0], json.load(shard.extractfile(metadata))
            assert metadata.name == key + ".json" != body.name and key not in found
            assert hashlib.file_digest(shard.extractfile(body), "sha256").hexdigest() == facts["sha256"]
            found[key] = body.name, facts
    return found


def check_rows(lab: Lab, site: Site) -> list[dict]:
    """Every input has one row, whose sample has its file."""
    rows = sorted(read_items(lab.directory / "rows.jsonl"), key=lambda row: row["input_line"])
    assert len(rows) == len((lab.directory / "list.csv").read_text().splitlines()) - 1
    shards = {path.name: samples(path) for path in lab.directory.glob("*.tar")}
    for row in rows:
        name, facts = shards[row["shard"]][row["key"]]
        body = site.pages[row["url"].removeprefix(site.url)].body
        assert (name, facts["sha256"], facts["size"]) == (row["path"], sha256(body), len(body))
        shared = "url", "sha256", "size", "input", "input_line", "input_columns"
        assert [facts[field] for field in shared] == [row[field] for field in shared]
    return rows


def test_each_listed_file_is_a_sample(lab: Lab) -> None:
    hostile = {"Content-Disposition": 'attachment; filename="../../a.b.pkl"'}
    pages = images(26) | {
        "/copy": images(26)["/4"],
        "/data.json": Reply(b'{"a": 1}', "application/json"),
        "/model.pth": Reply(b"\x80\x04weights", "application/octet-stream", headers=hostile),
        "/photo.JPEG": Reply(b"\xff\xd8\xffphoto", "image/jpeg"),
    }
    site = listed(lab, pages, "/4")
    run(lab, *LIST, "-o=files.tar")
    rows = check_rows(lab, site)
    assert [row["path"][32:] for row in rows[-5:]] == [".png", ".body.json", ".bin", ".jpg", ".png"]
    assert len(samples(lab.directory / "files.tar")) == len(rows)
    listing = subprocess.run(["tar", "tf", "files.tar"], cwd=lab.directory, capture_output=True, check=True)
    assert len(listing.stdout.split()) == 2 * len(rows) and not listing.stderr
    run(lab, *LIST, "-o=files.tar", "--fresh")
    assert [row["key"] for row in check_rows(lab, site)] == [row["key"] for row in rows]


def test_rotated_shards_have_a_manifest(lab: Lab) -> None:
    site = listed(lab, images(40))
    run(lab, *LIST[:-1], "-o=files.tar", "--rotate=40kB")
    manifest = json.loads((lab.directory / "_files.tar.manifest.json").read_text())
    assert manifest["items"] == len(site.pages) and len(manifest["parts"]) > 2
    assert {part["key"] for part in manifest["parts"]} == {path.name for path in lab.directory.glob("*.tar")}
    for part in manifest["parts"]:
        path = lab.directory / part["key"]
        assert (len(samples(path)), path.stat().st_size) == (part["items"], part["bytes"])


def test_a_shard_ends_at_its_age(lab: Lab) -> None:
    site, manifest = listed(lab, images(2)), lab.directory / "_files.tar.manifest.partial.json"
    gate = Gate()
    site.observers.append(lambda request: request.path == "/1" and gate.enter())
    with gate.after(1):
        crawl = start(lab, *LIST[:-1], "-o=files.tar", "--rotate-time=100ms")
        wait_until(
            "a finished shard", lambda: manifest.exists() and json.loads(manifest.read_text())["parts"]
        )
    assert crawl.wait(300) == 0 and len(samples(lab.directory / "files-00002.tar")) == 1


def test_a_site_crawl_takes_the_filters_of_save(lab: Lab) -> None:
    pages = images(6) | {"/a.pdf": Reply(b"%PDF-1.4", "application/pdf")}
    site = Site(lab, pages | {"/": links(*pages)})
    filters = "--save-type=image", "--save-match=/[1-5]$|pdf", "--save-max-size=10kB"
    done = run(lab, "crawl", site.url, *FAST, "--no-state", "-o=files.tar", "-o=-", *filters)
    saved = {facts["url"] for _, facts in samples(lab.directory / "files.tar").values()}
    assert saved == {f"{site.url}/{n}" for n in range(1, 5)} and "too_large" in done.stdout
    assert "no effect" not in done.stderr


def test_cached_files_reach_the_shard(lab: Lab) -> None:
    site = listed(lab, images(5))
    run(lab, *LIST, "--cache=cache", "--cache-ttl=1h", "--select=a=regex:a", "--allow-empty")
    requests = len(site.paths)
    run(lab, *LIST, "--cache=cache", "--cache-ttl=1h", "-o=files.tar", "--fresh")
    assert check_rows(lab, site) and set(site.paths[requests:]) <= {"/robots.txt"}


@pytest.mark.parametrize(
    ("message", "flags"),
    [
        ("omit --save", ["--save=files"]),
        ("only one .tar", ["-o=more.tar"]),
        ("choose another name", ["--select=key=css:a"]),
        ("regular file", []),
    ],
)
def test_refusals(lab: Lab, message: str, flags: list[str]) -> None:
    listed(lab, images(1))
    if not flags:
        os.mkfifo(lab.directory / "files.tar")
    done = subprocess.run([lab.binary, *LIST, "-o=files.tar", *flags], cwd=lab.directory, capture_output=True)
    assert done.returncode and message in done.stderr.decode(), done.stderr


def interrupted(lab: Lab, count: int = 12) -> tuple[Site, Path]:
    site = listed(lab, images(count))
    run(lab, *LIST, "-o=files.tar", "--max-pages=6", code=4)
    return site, lab.directory / "files.tar"


def test_a_resume_cuts_only_a_torn_sample(lab: Lab) -> None:
    site, path = interrupted(lab)
    own, dice = path.read_bytes()[:-1024], random.Random(1)
    shutil.copytree(lab.directory / "state", lab.directory / "saved")
    rows = (lab.directory / "rows.jsonl").read_bytes()
    run(lab, "crawl", "--resume=state", "--max-pages=99")
    rest = path.read_bytes()[len(own) :]
    # A power cut may leave any prefix, and zeros in place of any sector.
    cuts = [rest[: dice.randrange(len(rest) // 512) * 512] for _ in range(2)]
    for tail in [rest, *cuts, rest[:512] + bytes(512) + rest[1024:], bytes(512) + rest[512:]]:
        shutil.rmtree(lab.directory / "state")
        shutil.copytree(lab.directory / "saved", lab.directory / "state")
        (lab.directory / "rows.jsonl").write_bytes(rows)
        path.write_bytes(own + tail)
        run(lab, "crawl", "--resume=state", "--max-pages=99")
        assert len(check_rows(lab, site)) == len(samples(path))


def test_a_resume_refuses_a_shard_that_another_program_changed(lab: Lab) -> None:
    _, path = interrupted(lab)
    own = path.read_bytes()
    subprocess.run(["tar", "cf", "other.tar", "list.csv"], cwd=lab.directory, check=True)
    other = (lab.directory / "other.tar").read_bytes()
    for changed in own[:-1024] + other, own + other, own[:2048]:
        path.write_bytes(changed)
        assert "files.tar" in run(lab, "crawl", "--resume=state", "--max-pages=99", code=1).stderr
        assert path.read_bytes() == changed


def test_a_shard_that_is_moved_while_open_fails_the_run(lab: Lab) -> None:
    site, path = listed(lab, images(2)), lab.directory / "files.tar"
    gate = Gate()
    site.observers.append(lambda request: request.path == "/1" and gate.enter())
    with gate.after(1):
        crawl = start(lab, *LIST, "-o=files.tar")
        wait_until("a sample", lambda: path.exists() and path.read_bytes()[:1] not in (b"", b"\0"))
        path.rename(lab.directory / "moved")
    assert crawl.wait(300) == 1


def test_a_later_pass_adds_a_changed_file_under_a_new_key(lab: Lab) -> None:
    site = listed(lab, images(2))
    run(lab, *LIST, "-o=files.tar", "--changes")
    site.pages["/1"] = Reply(PNG + b"new", "image/png")
    run(lab, *LIST, "-o=files.tar", "--changes")
    (row,) = read_items(lab.directory / "rows.jsonl")
    found = samples(lab.directory / "files.tar")
    assert len(found) == 3 and row["key"].endswith("-2") and row["key"][:-2] in found
    assert found[row["key"]][1]["sha256"] == sha256(PNG + b"new")


def test_a_file_in_another_shard_is_no_change(lab: Lab) -> None:
    listed(lab, {"/photo": Reply(b"\xff\xd8\xffphoto", "image/jpg")})
    for _ in range(2):
        run(lab, *LIST, "-o=files.tar", "--rotate=1GB", "--changes")
    (row,) = [row for path in lab.directory.glob("rows-*.jsonl") for row in read_items(path)]
    assert row["path"].endswith(".jpg")


def test_a_document_in_a_shard_has_its_text(lab: Lab) -> None:
    if not shutil.which("pdftotext"):
        raise Skip("pdftotext is not installed: run scripts/bootstrap --test")
    site = listed(lab, {"/a": Reply(pdf("Hive guide"), "application/pdf")})
    run(lab, *LIST, "-o=files.tar", "--content=text")
    assert "Hive guide" in check_rows(lab, site)[0]["text"]


def test_a_full_disk_leaves_whole_samples(lab: Lab) -> None:
    def limit_file_size() -> None:
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (8 << 20, 8 << 20))

    site = listed(lab, {f"/{n}": Reply(PNG + bytes([n]) * (3 << 20), "image/png") for n in range(4)})
    assert "no space left" in run(lab, *LIST, "-o=files.tar", code=5, preexec_fn=limit_file_size).stderr
    assert len(samples(lab.directory / "files.tar")) <= 2
    run(lab, "crawl", "--resume=state")
    check_rows(lab, site)


@pytest.mark.slow
@pytest.mark.sinks
def test_shards_wait_on_disk_through_an_outage_of_the_store(lab: Lab) -> None:
    site, gateway = listed(lab, images(24)), Gateway(lab)
    bucket = gateway.store.bucket()
    gateway.fault = lambda call: (
        error(503, "SlowDown") if call.target.endswith(".tar") else gateway.forward(call)
    )
    crawl = Mocra(lab, gateway.endpoint, *LIST, f"-o=s3://{bucket}/files.tar?rotate_bytes=1000")
    wait_until("a refused upload", lambda: any(call.target.endswith(".tar") for call in gateway.log))
    crawl.process.send_signal(signal.SIGINT)
    assert crawl.process.wait(300) != 0
    gateway.fault = None
    Mocra(lab, gateway.endpoint, "crawl", "--resume=state").wait()
    for key, data in gateway.store.parts(bucket)[1].items():
        (lab.directory / key).write_bytes(data)
    check_rows(lab, site)


@pytest.mark.slow
@pytest.mark.sinks
def test_a_slow_disk_is_reported_as_an_output(lab: Lab) -> None:
    listed(lab, {f"/{n}/a.png": Reply(PNG + bytes(n), "image/png") for n in range(200)})
    slow = preloading(lab, "int fsync(int file) { usleep(400000); return REAL(fsync)(file); }")
    flags = "crawl", "--from=list.csv", "--list", *FAST, "--no-state", "-o=rows.jsonl", "--save=files"
    assert "limited by an output" in run(lab, *flags, "--loops=1", env=slow).stderr


def crawl_with_kills(
    lab: Lab, site: Site, kills: int, *flags: str, endpoint: str = "http://127.0.0.1:1"
) -> None:
    dice, gate = random.Random(lab.options.seed or 1), Gate()
    site.observers.append(gate.enter)
    arguments = [*LIST, "--concurrency=8", *flags]
    for _ in range(kills):
        with gate.after(dice.randrange(5, 25)):
            crawl = Mocra(lab, endpoint, *arguments)
            gate.wait()
            time.sleep(dice.choice([0, 0, 0.003, 0.02]))
            crawl.kill()
        for path in lab.directory.glob("*.tar"):
            assert path.stat().st_size == 0 or samples(path) is not None
        arguments = ["crawl", "--resume=state"]
    Mocra(lab, endpoint, *arguments).wait()


def test_kills_lose_no_file_and_tear_no_member(lab: Lab) -> None:
    site = listed(lab, images(80))
    crawl_with_kills(lab, site, 3, "-o=files.tar")
    assert len(check_rows(lab, site)) == len(samples(lab.directory / "files.tar"))


@pytest.mark.slow
@pytest.mark.sinks
@pytest.mark.parametrize("place", ["disk", "minio"])
def test_webdataset_and_gnu_tar_give_every_input_after_30_kills(lab: Lab, place: str) -> None:
    python, large = reader("python"), Reply(PNG + random.Random(1).randbytes(1 << 20) * 200, "image/png")
    more = {"/copy": images(800)["/4"], "/a.json": Reply(b"[1]", "application/json"), "/large": large}
    site = listed(lab, images(800) | more)
    if place == "disk":
        crawl_with_kills(lab, site, 30, "-o=images.tar", "--rotate=2MB")
    else:
        minio = MinIO(lab)
        bucket = minio.bucket()
        crawl_with_kills(
            lab, site, 30, f"-o=s3://{bucket}/images.tar", "--rotate=2MB", endpoint=minio.endpoint
        )
        for key, data in minio.parts(bucket)[1].items():
            (lab.directory / key).write_bytes(data)
    parts = sorted(lab.directory.glob("rows-*.jsonl"))
    (lab.directory / "rows.jsonl").write_bytes(b"".join(part.read_bytes() for part in parts))
    rows = check_rows(lab, site)
    (script,) = re.findall(r"```python\n(.*?)```", (ROOT / "docs/guides/files.md").read_text(), re.DOTALL)
    script += """import hashlib
for sample in samples:
    (body,) = [value for name, value in sample.items() if name != "json" and name[0] != "_"]
    print(json.loads(sample["json"])["input_line"], hashlib.sha256(body).hexdigest())"""
    read = subprocess.run(
        [python, "-c", script], cwd=lab.directory, capture_output=True, text=True, check=True
    )
    assert sorted(read.stdout.splitlines()) == sorted(f"{row['input_line']} {row['sha256']}" for row in rows)
    (out := lab.directory / "out").mkdir()
    for path in lab.directory.glob("*.tar"):
        assert not subprocess.run(["tar", "xf", path], cwd=out, capture_output=True, check=True).stderr
    assert all(sha256((out / row["path"]).read_bytes()) == row["sha256"] for row in rows)


def traced(lab: Lab, *flags: str) -> list[tuple[int, int, str]]:
    """A crawl's system calls, each with the numbers of the lines on which it began and ended."""
    if not shutil.which("strace"):
        raise Skip("strace is not installed: run scripts/bootstrap --test")
    names = "fsync,fdatasync,mkdir,mkdirat,linkat,write,pwrite64"
    strace = ["strace", "-f", "-y", "--seccomp-bpf", "-s1000000", "-e", "trace=" + names, "-o", "trace"]
    # Slow syncs widen the gaps in which an order could go wrong.
    strace += ["-e", "inject=fsync,fdatasync:delay_enter=20000"]
    command = [*strace, lab.binary, *LIST, "--concurrency=8", *flags]
    subprocess.run(command, cwd=lab.directory, check=True, capture_output=True)
    calls, begun = [], {}
    for number, line in enumerate((lab.directory / "trace").read_text().splitlines()):
        thread, text = line.split(maxsplit=1)
        if text.endswith("<unfinished ...>"):
            begun[thread] = number, text
        elif text.startswith("<... "):
            first, front = begun.pop(thread)
            calls.append((first, number, front + text))
        else:
            calls.append((number, number, text))
    return sorted(calls)


def commit_of(row: dict, calls: list[tuple[int, int, str]]) -> int:
    """When the store's log first got the row."""
    writes = [(begin, text) for begin, _, text in calls if re.match(r"write\(\d+<[^>]*\.log>", text)]
    # The log has a header every 32 KiB, which may split one of the two.
    return next(begin for begin, text in writes if row["path"] in text or row["sha256"] in text)


def is_synced(file: str, after: int, before: int, calls: list[tuple[int, int, str]]) -> bool:
    pattern = re.compile(rf"f(data)?sync\({file}")
    return any(after < begin and end < before and pattern.match(text) for begin, end, text in calls)


def test_a_file_its_name_and_its_folders_are_synced_before_its_row(lab: Lab) -> None:
    paths = [f"/{n // 8}/{n // 4}/{n}.png" for n in range(16)] + [f"/flat/{n}.png" for n in range(48)]
    listed(lab, {path: Reply(PNG + path.encode(), "image/png") for path in paths})
    calls, root = traced(lab, "--save=files"), lab.directory.resolve() / "files"
    for row in read_items(lab.directory / "rows.jsonl"):
        path, commit = root / row["path"], commit_of(row, calls)
        ((linking, linked, text),) = [
            call for call in calls if call[2].startswith("linkat") and f'{path}"' in call[2]
        ]
        file = re.search(r"/proc/self/fd/(\d+)", text)[1] + "<"
        written = max(end for _, end, text in calls if end < linking and text.startswith("write(" + file))
        assert is_synced(file, written, linking, calls), path
        assert is_synced(rf"\d+<{re.escape(str(path.parent))}>", linked, commit, calls), path
        for folder in [parent for parent in path.parents if root in parent.parents]:
            made = min(end for _, end, text in calls if text.startswith("mkdir") and f'{folder}"' in text)
            assert is_synced(rf"\d+<{re.escape(str(folder.parent))}>", made, commit, calls), folder
    assert sum(text.startswith("fsync") and "/flat>" in text for _, _, text in calls) < 48


def test_a_sample_is_synced_before_its_row(lab: Lab) -> None:
    listed(lab, {f"/{n}": Reply(PNG + bytes(n), "image/png") for n in range(30)})
    calls, shard = traced(lab, "-o=files.tar"), r"\d+<[^>]*/files\.tar>"
    for row in read_items(lab.directory / "rows.jsonl"):
        writes = [call for call in calls if re.match(r"(write|pwrite64)\(" + shard, call[2])]
        appended = min(begin for begin, _, text in writes if row["key"] + ".json" in text)
        shown = min(end for begin, end, text in writes if begin > appended and text.startswith("pwrite"))
        assert is_synced(shard, shown, commit_of(row, calls), calls), row
