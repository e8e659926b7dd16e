"""Resumes after files were renamed, shipped or copied, and the index of an archive across stops."""

import json
import os
import shutil
import signal
import subprocess
import threading

import pytest
from Commands.histories import make_site, snapshot, urls_in
from Commands.parts import incomplete
from Commands.support import FAST, run, sites, wait_until, write

FINISH = ("crawl", "--resume=state", "--max-pages=-", "--json")


def begin(lab, *flags, state="state", binary=None):
    """Crawls three of a site's ten pages."""
    site = make_site(lab, 9)
    command = [binary or lab.binary, "crawl", site.url, *FAST, "--state", state, "--max-pages=3", *flags]
    assert subprocess.run(command, cwd=lab.directory).returncode == 4
    return site


def ship(folder, storage):
    storage.mkdir(exist_ok=True)
    for path in list(folder.iterdir()):
        assert "manifest" in path.name or not (storage / path.name).exists()
        path.rename(storage / path.name)


def interrupt(lab, site, twice=False, ready=lambda: True):
    """Resumes, and presses Ctrl-C while a request is in flight. Returns the rest of stderr."""
    reached, release, last = threading.Event(), threading.Event(), len(site.requests) + 3
    lab.callback(release.set)
    site.observers.append(lambda _: len(site.requests) >= last and (reached.set(), release.wait()))
    command = [lab.binary, "crawl", "--resume=state", "--max-pages=-", "--concurrency=1"]
    process = subprocess.Popen(command, cwd=lab.directory, stderr=subprocess.PIPE, text=True)
    lab.callback(process.kill)
    wait_until("the request", reached.is_set)
    wait_until("the output", ready)
    process.send_signal(signal.SIGINT)
    assert any("stopping" in line for line in process.stderr)
    if twice:
        process.send_signal(signal.SIGINT)
    else:
        release.set()
    said = process.communicate(timeout=300)[1]
    release.set()
    assert process.returncode not in (0, 1)
    return said


def check_index(archive):
    """The index is sorted, and has each response once. Returns the number of its padding lines."""
    lines, content = archive.with_suffix(".cdxj").read_bytes().splitlines(), archive.read_bytes()
    is_sorted = lines == sorted(lines)
    assert is_sorted
    entries = [json.loads(line.split(b" ", 2)[2]) for line in lines if not line.startswith(b"zz")]
    assert {entry["filename"] for entry in entries} == {archive.name}
    assert len(entries) == content.count(b"WARC-Type: response") + content.count(b"WARC-Type: revisit")
    assert len({entry["offset"] for entry in entries}) == len(entries)
    assert all(content.startswith(b"WARC/", int(entry["offset"])) for entry in entries)
    return len(lines) - len(entries)


def test_a_stop_sorts_a_small_index(lab):
    assert "too large to sort" not in interrupt(lab, begin(lab, "-o=a.warc"))
    check_index(lab.directory / "a.warc")


@pytest.mark.parametrize("edit", ["damage", pytest.param("sort", marks=pytest.mark.variants)])
def test_a_large_index_is_neither_sorted_by_a_stop_nor_read_by_a_resume(lab, edit):
    site, index = begin(lab, "-o=a.warc"), lab.directory / "a.cdxj"
    padding = [b'zz%d 1 {"length":"1","offset":"0","url":"%s"}\n' % (n, b"x" * 4300) for n in range(1000)]
    index.write_bytes(before := index.read_bytes() + b"".join(padding))
    assert "too large to sort" in interrupt(lab, site)
    assert index.read_bytes().startswith(before)
    if edit == "sort":
        subprocess.run(["env", "LC_ALL=C", "sort", "-o", index, index], check=True)
    else:
        # A resume that read this line would cut the index there.
        index.write_bytes(index.read_bytes().replace(b'zz500 1 {"length"', b'zz500 1 {"LENGTH"'))
    assert not json.loads(run(lab, *FINISH).stdout)["warnings"]
    assert check_index(lab.directory / "a.warc") == len(padding)


def test_the_index_of_a_renamed_archive_gets_the_new_name(lab):
    begin(lab, "-o=a.warc")
    for suffix in ("warc", "cdxj"):
        (lab.directory / f"a.{suffix}").rename(lab.directory / f"b.{suffix}")
    run(lab, *FINISH, "-o=b.warc")
    check_index(lab.directory / "b.warc")


def test_a_renamed_database_is_complete(lab):
    begin(lab, "-o=a.sqlite")
    (lab.directory / "a.sqlite").rename(lab.directory / "b.sqlite")
    assert not incomplete(run(lab, *FINISH, "-o=b.sqlite"))
    assert len(urls_in(lab.directory / "b.sqlite")) == 10


def test_another_crawls_database_is_not_taken_for_a_renamed_one(lab):
    begin(lab, "-o=a.sqlite")
    begin(lab, "-o=b.sqlite", state="other")
    (lab.directory / "a.sqlite").unlink()
    assert incomplete(run(lab, *FINISH, "-o=b.sqlite", code=3)) == {"a.sqlite": 7, "b.sqlite": 3}


def test_a_resume_refuses_an_emptied_database(lab):
    begin(lab, "-o=a.sqlite")
    write(lab, "a.sqlite", "")
    assert "3 rows" in run(lab, *FINISH, code=1).stderr


@pytest.mark.parametrize("flags", [[], ["-o=far/a.jsonl"]], ids=["relocated", "named"])
def test_a_refused_resume_keeps_the_stored_outputs(lab, flags):
    begin(lab, "-o=a.jsonl")
    (far := lab.directory / "far").mkdir()
    shutil.move(lab.directory / "state", far)
    write(lab, "far/a.jsonl", "mine\n")
    run(lab, "crawl", "--resume=far/state", "--max-pages=-", *flags, code=1)
    (far / "a.jsonl").unlink()
    run(lab, "crawl", "--resume=far/state")
    assert len(urls_in(lab.directory / "a.jsonl")) == 10


def test_a_schedule_continues_its_part_numbers_without_the_manifest(lab):
    (out := lab.directory / "out").mkdir()
    site, forms = make_site(lab, 1), ["jsonl", "parquet", "warc"]
    flags = ["--every=@every 2s", "--rotate=1MB", *[f"-o=out/a.{form}" for form in forms]]
    for _ in range(2):
        process = sites.start(lab, "crawl", site.url, *FAST, *flags)
        wait_until("the parts", lambda: all(list(out.glob(f"a-*.{form}")) for form in forms))
        process.send_signal(signal.SIGINT)
        process.wait()
        ship(out, lab.directory / "storage")


def test_a_parquet_file_that_a_killed_resume_has_added_is_continued(lab):
    site, release = begin(lab, "-o=a.jsonl"), threading.Event()
    begin(lab, "-o=b.parquet", state="other")
    reached = threading.Event()
    lab.callback(release.set)
    site.observers.append(lambda _: (reached.set(), release.wait()))
    process = sites.start(lab, *FINISH, "-o=b.parquet")
    wait_until("a request", reached.is_set)
    process.kill()
    process.wait()
    release.set()
    run(lab, *FINISH, code=3)
    assert len(urls_in(lab.directory / "b.parquet")) == 3 + 7


def test_the_listed_parts_can_be_shipped_after_a_second_ctrl_c(lab):
    (out := lab.directory / "out").mkdir()
    forms, storage = ["jsonl", "parquet", "warc"], lab.directory / "storage"
    site = begin(lab, "--rotate=1MB", *[f"-o=out/a.{form}" for form in forms])
    interrupt(lab, site, twice=True, ready=(out / "a-00002.jsonl").exists)
    assert not list(out.glob("*.manifest.json"))
    storage.mkdir()
    for form in forms:
        for part in json.loads((out / f"_a.{form}.manifest.partial.json").read_text())["parts"]:
            shutil.move(out / part["key"], storage)
    run(lab, *FINISH)
    ship(out, storage)
    for form in forms:
        urls = [url for part in storage.glob(f"a-*.{form}") for url in urls_in(part)]
        assert sorted(set(urls) if form == "warc" else urls) == sorted(site.url + path for path in site.pages)


def test_a_copy_whose_parts_were_all_shipped_writes_to_its_own_folder(lab):
    (out := lab.directory / "first/out").mkdir(parents=True)
    begin(lab, "-o=first/out/a.jsonl", "--rotate=1MB", state="first/state")
    ship(out, lab.directory / "storage")
    shutil.copytree(out.parent, lab.directory / "copy")
    run(lab, "crawl", "--resume=first/state", "--max-pages=5", code=4)
    before = snapshot(out)
    run(lab, "crawl", "--resume=copy/state", "--max-pages=-")
    assert snapshot(out) == before
    assert len(urls_in(lab.directory / "copy/out/a-00002.jsonl")) == 7


@pytest.mark.parametrize(("flags", "last"), [(["--rotate=1MB"], "a-00001.warc"), ([], "a.warc")])
def test_a_plan_of_an_older_version_needs_the_last_file_of_its_archive(lab, flags, last):
    begin(lab, "-o=a.warc", *flags)
    plan = json.loads((lab.directory / "state/crawl.json").read_text())
    del plan["home"], plan["checksum"]
    write(lab, "state/crawl.json", json.dumps(plan))
    shipped = (lab.directory / last).rename(lab.directory / "shipped")
    assert "gone" in run(lab, *FINISH, code=1).stderr
    shipped.rename(lab.directory / last)
    run(lab, *FINISH)


@pytest.mark.slow
@pytest.mark.upgrade
def test_a_copied_folder_of_the_last_release_continues_its_own_files(lab):
    if not lab.options.released:
        pytest.skip("it needs --released")
    (out := lab.directory / "first/out").mkdir(parents=True)
    names = ["a.jsonl", "a.parquet", "a.warc", "a.sqlite"]
    outputs = [f"-o=first/out/{name}" for name in names]
    begin(lab, *outputs, state="first/state", binary=os.path.abspath(lab.options.released))
    shutil.copytree(out.parent, lab.directory / "copy")
    for own, other in [("copy", "first"), ("first", "copy")]:
        before = snapshot(lab.directory / other / "out")
        assert not incomplete(run(lab, "crawl", f"--resume={own}/state", "--max-pages=-", "--json"))
        assert snapshot(lab.directory / other / "out") == before
        assert all(len(set(urls_in(lab.directory / own / "out" / name))) == 10 for name in names)
