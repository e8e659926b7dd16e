"""A run notices what its outputs and its state have lost."""

import json
import shutil
import sqlite3
import subprocess
from contextlib import closing

import pytest
from Content.sites import FAST, Reply, Site, article, crawl, files_in, links, run, start, wait_until, warnings
from Jobs import support as jobs
from serving import Gate


def chain(lab):
    pages = {f"/{n}": article(f"page {n}", more=f"<a href=/{n + 1}>next</a>" * (n < 29)) for n in range(30)}
    pages["/"] = pages.pop("/0")
    return Site(lab, pages)


def begin(lab, *flags):
    run(lab, "crawl", chain(lab).url + "/", *FAST, "--state", "state", "--max-pages", "10", *flags, code=4)


def resume(lab, pages, code):
    return run(lab, "crawl", "--resume", "state", "--max-pages", pages, "--json", code=code)


def test_an_older_copy_of_a_sqlite_output_fails_the_resume(lab):
    begin(lab, "-o", "rows.sqlite")
    shutil.copy(lab.directory / "rows.sqlite", lab.directory / "older")
    resume(lab, 20, 4)
    shutil.copy(lab.directory / "older", lab.directory / "rows.sqlite")
    assert "rows.sqlite" in resume(lab, 100, 1).stderr


def test_a_consumer_may_delete_the_rows_of_a_sqlite_output(lab):
    begin(lab, "-o", "rows.sqlite")
    with closing(sqlite3.connect(lab.directory / "rows.sqlite")) as database:
        with database:
            database.execute("DELETE FROM items")
        assert not json.loads(resume(lab, 100, 0).stdout)["warnings"]
        assert database.execute("SELECT count(*) FROM items").fetchone() == (20,)


@pytest.mark.parametrize("flags", ["--markdown-dir out -o rows.jsonl", "-o out/part.jsonl --rotate 1kB"])
def test_a_lost_directory_warns_once(lab, flags):
    (lab.directory / "out").mkdir()
    begin(lab, *flags.split())
    shutil.rmtree(lab.directory / "out")
    assert "output_directory_lost" in warnings(json.loads(resume(lab, 20, 4).stdout))
    assert warnings(json.loads(resume(lab, 100, 0).stdout)).get("output_directory_lost", 1) == 1


def test_a_pass_warns_once_about_a_lost_directory_and_its_remedy_restores_it(lab):
    class Files(Site):
        def respond(self, request):
            is_known = "If-None-Match" in request.headers
            return Reply(status=304) if is_known else super().respond(request)

    site = Files(lab, {"/": links()})

    def lost(*flags):
        flags = ("--changes", "--state", "state", "--save", "files", "--allow-empty", *flags)
        _, summary = crawl(lab, site, *flags)
        return "output_directory_lost" in warnings(summary)

    assert not lost() and not lost(), "passes that have saved nothing"
    site.pages["/"] = links("/a.pdf")
    site.pages["/a.pdf"] = Reply("%PDF-1.4", "application/pdf", headers={"ETag": '"1"'})
    assert not lost() and not lost()
    shutil.rmtree(lab.directory / "files")
    assert lost() and not lost()
    assert not files_in(lab.directory / "files")
    assert not lost("--write-unchanged")
    assert files_in(lab.directory / "files") == {f"{site.folder}/a.pdf"}


@pytest.mark.parametrize(("action", "warning"), [("delete", "lost"), ("rename", "moved")])
def test_a_sharded_run_reports_what_became_of_its_file(lab, action, warning):
    config = {"sinks": [{"type": "jsonl", "path": f"{lab.directory}/rows-{{run}}.jsonl"}]}
    fleet, site = jobs.Fleet(lab, config, size=1, shards=2), chain(lab)

    def disturb(request):
        if request.path == "/15" and request.path not in site.paths:
            (file,) = lab.directory.glob("rows-*.jsonl")
            wait_until("the first rows", lambda: file.read_text().count("\n") >= 15)
            file.unlink() if action == "delete" else file.rename(lab.directory / "kept")

    site.observers.append(disturb)
    summary = jobs.summary(fleet.submit(site.url + "/", "--json"), 3)
    assert {one for one in warnings(summary) if one.startswith("output_")} == {f"output_{warning}"}


@pytest.mark.parametrize("harm", ["delete", "empty", "cut"])
def test_verify_reports_each_harm_that_a_resume_would_refuse_or_misread(lab, harm):
    site = chain(lab)
    (lab.directory / "seeds").write_text(site.url + "/\n")
    flags = [*FAST, "--from", "seeds", "--state", "state", "-o", "rows.jsonl", "--max-pages", "10"]
    run(lab, "crawl", *flags, code=4)
    resume(lab, 20, 4)
    state, good, rows = (lab.directory / name for name in ("state", "good", "rows.jsonl"))
    shutil.copytree(state, good)
    written, intact = rows.read_bytes(), []
    for name in sorted(path.relative_to(good) for path in good.rglob("*") if path.is_file()):
        shutil.rmtree(state)
        shutil.copytree(good, state)
        rows.write_bytes(written)
        content = (state / name).read_bytes()
        (state / name).unlink()
        if harm != "delete":
            (state / name).write_bytes(content[: len(content) // 2 * (harm == "cut")])
        if subprocess.run([lab.binary, "verify", state], capture_output=True).returncode != 0:
            continue
        intact.append(name)
        site.requests.clear()
        done = subprocess.run(
            [lab.binary, "crawl", "--resume", state, "--max-pages", "100"], capture_output=True, text=True
        )
        fetched = [path for path in site.paths if path != "/robots.txt"]
        assert (done.returncode, len(fetched), rows.read_text().count("\n")) == (0, 10, 30), (
            name,
            done.stderr,
        )
    assert any(name.suffix == ".log" for name in intact)


def test_a_damaged_log_of_a_killed_crawl_stops_the_resume(lab):
    site, gate = chain(lab), Gate()
    site.observers.append(gate.enter)
    with gate.after(25):
        process = start(lab, "crawl", site.url, *FAST, "--state", "state", "-o", "rows.jsonl")
        gate.wait()
        process.kill()
        process.wait()
    log = max((lab.directory / "state/store").glob("*.log"))
    content = bytearray(log.read_bytes())
    content[len(content.rstrip(b"\0")) // 2] ^= 0xFF
    log.write_bytes(content)
    said = resume(lab, 100, 5).stderr
    assert log.name in said and "damaged" in said
