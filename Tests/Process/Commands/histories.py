"""Random histories of a crawl's folder. No resume loses another's byte, or leaves rows out in silence."""

import csv
import gzip
import io
import json
import os
import random
import re
import shutil
import signal
import sqlite3
import subprocess
import threading
from contextlib import closing, contextmanager

import pyarrow.parquet
import pytest
from Commands.support import FAST, Site, sites, wait_until

FORMATS = ["jsonl", "jsonl.gz", "jsonl.zst", "json", "csv", "csv.gz", "parquet", "warc", "warc.gz", "sqlite"]
OUTPUTS = [
    (form, rotates) for form in FORMATS for rotates in (False, True) if (form, rotates) != ("sqlite", True)
]
PAGES = 80


def urls_in(path):
    if path.suffix == ".parquet":
        return pyarrow.parquet.ParquetFile(path).read(use_threads=False)["url"].to_pylist()
    if path.suffix == ".sqlite":
        with closing(sqlite3.connect(path)) as database:
            return [json.loads(item)["url"] for (item,) in database.execute("SELECT item FROM items")]
    data = path.read_bytes()
    if path.suffix == ".gz":
        data = gzip.decompress(data)
    if path.suffix == ".zst":
        data = subprocess.run(["zstd", "-dc"], input=data, capture_output=True, check=True).stdout
    if ".warc" in path.suffixes:
        return re.findall(r"WARC-Target-URI: (\S+/\d*)\r", data.decode())
    if ".csv" in path.suffixes:
        return [row["url"] for row in csv.DictReader(io.StringIO(data.decode()))]
    items = json.loads(data) if path.suffix == ".json" else map(json.loads, data.splitlines())
    return [item["url"] for item in items]


def snapshot(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def make_site(lab, count):
    pages = {f"/{number}": sites.article(f"topic {number}") for number in range(count)}
    return Site(lab, pages | {"/": sites.links(*pages)})


def compress(path):
    path.with_name("taken").write_bytes(gzip.compress(path.read_bytes()))
    path.unlink()


def move_to_another_disk(path):
    shutil.copy(path, path.with_name("taken"))
    path.unlink()


def replace(path):
    path.with_name("taken").write_text("mine\n" * 10_240)
    path.with_name("taken").rename(path)


DISTURBANCES = {
    "rename": lambda path: path.rename(path.with_name("taken")),
    "compress": compress,
    "cut": lambda path: os.truncate(path, 0),
    "move": move_to_another_disk,
    "replace": replace,
}


@contextmanager
def held_crawl(lab, site, command, requests, stdout=subprocess.DEVNULL, **options):
    """Starts a crawl. The site holds the last of so many requests, and all later ones, during the block."""
    reached, release, last = threading.Event(), threading.Event(), len(site.requests) + requests
    lab.callback(release.set)
    site.observers.append(lambda _: len(site.requests) >= last and (reached.set(), release.wait()))
    process = subprocess.Popen(command, stdout=stdout, stderr=subprocess.PIPE, text=True, **options)
    lab.callback(process.kill)
    wait_until("the request", lambda: reached.is_set() or process.poll() is not None)
    assert reached.is_set(), process.stderr.read()
    yield process
    release.set()


class History:
    def __init__(self, lab, form, rotates, seed):
        self.lab, self.form, self.rotates = lab, form, rotates
        self.dice = random.Random(f"{form} {rotates} {seed}")
        self.site = make_site(lab, PAGES)
        self.root = lab.directory / f"seed-{seed}"
        self.folder, self.storage = self.root / "first", self.root / "storage"
        self.out.mkdir(parents=True)
        self.storage.mkdir()
        self.output = ["-o", f"out/a.{form}", *["--rotate=2kB"] * rotates]
        self.originals, self.is_clean = {}, True

    @property
    def out(self):
        return self.folder / "out"

    def start(self, *flags):
        command = [self.lab.binary, "crawl", "--json", "--quiet", *flags]
        return subprocess.Popen(
            command, cwd=self.folder, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
        )

    def crawl(self, *flags, codes=(0, 4)):
        process = self.start(*flags)
        out, said = process.communicate(timeout=300)
        assert process.returncode in codes, (flags, process.returncode, said)
        return out, said

    def stop(self, *flags):
        self.crawl(
            "--resume=state", f"--max-pages={len(set(self.site.paths)) + self.dice.randint(1, 5)}", *flags
        )
        self.is_clean = True

    def kill(self):
        reached, last = threading.Event(), len(self.site.requests) + self.dice.randint(3, 8)
        killed = threading.Event()
        self.site.observers.append(
            lambda _: len(self.site.requests) >= last and (reached.set(), killed.wait())
        )
        process = self.start("--resume=state", "--max-pages=-")
        while not reached.wait(0.05) and process.poll() is None:
            pass
        killed.wait(self.dice.choice([0, 0.005, 0.03, 0.06]))
        process.kill()
        said = process.communicate()[1]
        killed.set()
        assert process.returncode in (0, -9), said
        self.is_clean = False

    def disturb(self):
        """Takes the newest file during a crawl, and puts it back afterwards as it was when it was taken."""
        limit = f"--max-pages={len(set(self.site.paths)) + 8}"
        command = [self.lab.binary, "crawl", "--resume=state", limit]
        how = self.dice.choice(sorted(DISTURBANCES))
        with held_crawl(self.lab, self.site, command, self.dice.randint(3, 6), cwd=self.folder) as process:
            process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, process.pid, os.WSTOPPED)
            found = [*self.out.glob(f"a*.{self.form}"), *self.out.glob("a*.partial")]
            taken = sorted(path for path in found if path.stat().st_size)[-1:]
            saved = {path: path.read_bytes() for path in [*taken, *self.out.glob("a.*-wal")]}
            for path in taken:
                print(how, path.name)
                DISTURBANCES[how](path)
            process.send_signal(signal.SIGCONT)
        said = process.communicate(timeout=300)[1]
        # A finished part may be taken.
        assert process.returncode in ((1, 4) if self.rotates else (1,)), said
        (self.out / "taken").unlink(missing_ok=True)
        for path, content in saved.items():
            path.write_bytes(content)
        self.is_clean = False

    def ship(self):
        """After a stop, everything may go. After a kill, what the manifest lists."""
        if not self.rotates:
            return
        manifests = [json.loads(path.read_text()) for path in self.out.glob("_a.*.json")]
        listed = {part["key"] for manifest in manifests for part in manifest["parts"]}
        for path in list(self.out.iterdir()):
            if self.is_clean or path.name in listed:
                assert "manifest" in path.name or not (self.storage / path.name).exists(), path
                path.rename(self.storage / path.name)

    def move(self):
        self.folder = self.folder.rename(f"{self.folder}-moved")

    def copy(self):
        self.originals[self.out] = snapshot(self.out)
        shutil.copytree(self.folder, f"{self.folder}-copy")
        self.folder = self.root / f"{self.folder.name}-copy"

    def expect_refusal_after(self, interfere):
        saved = snapshot(self.out)
        interfere()
        changed = snapshot(self.out)
        said = self.crawl("--resume=state", "--max-pages=-", codes=[1])[1]
        assert "out/a" in said and "another output" in said, said
        assert snapshot(self.out) == changed
        for name in changed:
            (self.out / name).unlink()
        for name, content in saved.items():
            (self.out / name).write_bytes(content)

    def edit(self):
        if self.rotates or self.form == "sqlite":
            return
        path, note = self.out / f"a.{self.form}", b'{"note": "mine"}\n'
        content = path.read_bytes() if path.exists() else b""
        edited = self.dice.choice([content + note, note + content, note])
        self.expect_refusal_after(lambda: path.write_bytes(edited))

    def other_crawl(self):
        if self.form != "sqlite":
            other = make_site(self.lab, self.dice.choice([1, 30]))
            self.expect_refusal_after(lambda: self.crawl(other.url, *FAST, "--no-state", *self.output))

    def add_output(self):
        self.stop(*self.output, "-o", "out/late.jsonl")

    def play(self):
        self.stop(self.site.url, *FAST, *self.output)
        events = [self.ship, self.move, self.copy, self.edit, self.other_crawl, self.add_output]
        events.append(self.disturb)
        for event in self.dice.sample(events, len(events)):
            for step in (event, self.dice.choice([self.stop, self.kill, self.kill])):
                print(step.__name__)
                step()
        self.judge(json.loads(self.crawl("--resume=state", "--max-pages=-", codes=[3])[0]))

    def judge(self, summary):
        def files(pattern):
            return sorted([*self.out.glob(pattern), *self.storage.glob(pattern)], key=lambda path: path.name)

        parts = files(f"a*.{self.form}")
        found = [url for path in parts for url in urls_in(path)]
        is_archive = self.form.startswith("warc")
        assert sorted(set(found) if is_archive else found) == sorted(
            self.site.url + path for path in self.site.pages
        )
        [warning] = summary["warnings"]
        assert warning["code"] == "output_incomplete" and "late" in warning["subject"], warning
        assert warning["count"] + sum(len(urls_in(path)) for path in files("late*.jsonl")) == PAGES + 1
        assert all(snapshot(folder) == content for folder, content in self.originals.items())
        if self.rotates:
            manifest = json.loads((self.out / f"_a.{self.form}.manifest.json").read_text())
            assert manifest["complete"] and not list(self.out.glob("*.partial*"))
            assert [(part["key"], part["bytes"]) for part in manifest["parts"]] == [
                (path.name, path.stat().st_size) for path in parts
            ]
            assert is_archive or manifest["items"] == PAGES + 1


@pytest.mark.parametrize(("form", "rotates"), [("jsonl", False), ("parquet", True), ("warc.gz", True)])
def test_a_random_history(lab, form, rotates):
    History(lab, form, rotates, lab.options.seed or 0).play()


@pytest.mark.slow
@pytest.mark.sinks
@pytest.mark.parametrize(("form", "rotates"), OUTPUTS)
def test_random_histories_of_every_format(lab, form, rotates):
    for seed in range(1, 4 if lab.options.full else 2):
        History(lab, form, rotates, (lab.options.seed or 0) + seed).play()
