"""Parquet output."""

import functools
import json
import os
import random
import resource
import shutil
import signal
import subprocess
import threading
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import duckdb
import pyarrow.parquet as pq
import pytest
from Content.sites import FAST, Reply, Site, article, links, read_items, redirect, run, start, warnings
from harness import Lab, Skip, toml, wait_until
from sharding import NATS, sharded, wait_balanced
from Sinks import parquet_encoder
from Sinks.parquet_items import TYPES, Item, check_items, column_types, generate, read_rows
from web import Web

pytestmark = pytest.mark.sinks

DOCS = Path("/usr/share/doc/python3/html")
BOTH = ("-o", "items.parquet", "-o", "items.jsonl")


def serve_items(lab: Lab, items: list[Item], per_page: int, **declared: Any) -> Site:
    """Serves the items as a JSON API, and writes api.toml, a module that emits them."""
    pages = {
        f"/{first}": Reply(json.dumps(items[first : first + per_page]), "application/json")
        for first in range(0, len(items), per_page)
    }
    site = Site(lab, pages)
    fields = {name: {"json": f"$.{name}", "trim": False, **declared.get(name, {})} for name in items[0]}
    step = {"key": "page", "each": "json:$[*]", "fields": fields}
    module = {"name": "api", "start": [site.url + path for path in pages], "nodes": [step]}
    (lab.directory / "api.toml").write_text(f"modules = {toml([module])}\n")
    return site


def outputs(lab: Lab) -> list[str]:
    return sorted(path.name for path in lab.directory.glob("[!_]*.parquet*"))


def check_against_lines(lab: Lab, *names: str) -> list[Item]:
    items = [item for path in sorted(lab.directory.glob("items*.jsonl")) for item in read_items(path)]
    check_items([lab.directory / name for name in names], items)
    return items


@pytest.mark.variants
def test_encoder(lab: Lab) -> None:
    convert = parquet_encoder.Converter(lab.directory)
    for check in parquet_encoder.CHECKS:
        check(convert)


def test_generated_items(lab: Lab) -> None:
    items = generate(seed=4, count=600)
    serve_items(lab, items, 50)
    done = run(lab, "crawl", "--module", "api.toml", *FAST, *BOTH, "--json")
    assert outputs(lab) == ["items.parquet"] and len(check_against_lines(lab, "items.parquet")) == len(items)
    assert column_types(lab.directory / "items.parquet") == TYPES
    assert pq.read_metadata(lab.directory / "items.parquet").num_row_groups == 1
    misfits = sum(len(row["_other"] or {}) for row in read_rows([lab.directory / "items.parquet"]))
    assert warnings(json.loads(done.stdout))["column_mismatch"] == misfits > 0, done.stdout


def test_declared_types(lab: Lab) -> None:
    items = [{"price": 3, "code": "2024-05-06T07:08:09Z", "day": "2024-05-06", "stock": None, "sizes": []}]
    kinds = {"price": "float", "code": "string", "day": "time", "stock": "int"}
    declared = {name: {"type": kind} for name, kind in kinds.items()}
    serve_items(lab, items, 1, sizes={"type": "list", "of": "int", "json": "$.sizes[*]"}, **declared)
    run(lab, "crawl", "--module", "api.toml", *FAST, *BOTH, "--no-state")
    expected = [TYPES[name] for name in ("price", "text", "at", "count", "sizes", "_other")]
    assert list(column_types(lab.directory / "items.parquet").values()) == expected
    check_against_lines(lab, "items.parquet")
    assert read_rows([lab.directory / "items.parquet"])[0]["_other"] is None


def test_whole_numbers_take_later_fractions(lab: Lab) -> None:
    items = [{"id": 2**62 + n, "price": 10, "stock": n, "text": f"{n} " * 300} for n in range(40)]
    items[-1] |= {"id": 0.5, "price": 10.5}
    serve_items(lab, items, 10, stock={"type": "int"})
    flags = ("--module", "api.toml", *FAST, "--concurrency=1", "-o", "items.parquet", "--rotate=1kB")
    run(lab, "crawl", *flags, "--max-pages=2", code=4)
    done = run(lab, "crawl", "--resume", ".mocra/api", "--max-pages=-")
    assert 'the column "price" now has fractions' in done.stderr
    query = "SELECT sum(price), max(id), count(_other) FROM read_parquet(?, union_by_name = true)"
    found = duckdb.execute(query, [str(lab.directory / "items-*.parquet")]).fetchone()
    assert found == (400.5, 2**62 + 38, 1)


def test_site_replay_and_fields(lab: Lab) -> None:
    pages = {"/": links("/a", "/moved", "/bad", "/gone"), "/a": article("a"), "/moved": redirect("/b")}
    site = Site(lab, pages | {"/b": article("b"), "/bad": Reply(b"<title>\xff\xed\xa0</title>")})
    run(lab, "crawl", site.url + "/", *FAST, *BOTH, "-o", "pages.warc.gz", "--select", "h=css:h1::text")
    check_against_lines(lab, "items.parquet")
    types = column_types(lab.directory / "items.parquet")
    expected = [TYPES[name] for name in ("flag", "at", "tags", "text")]
    assert [types[name] for name in ("truncated", "fetched_at", "redirect_chain", "h")] == expected, types

    run(lab, "replay", "--warc", "pages.warc.gz", *BOTH, "--fields", "status,url")
    items = [
        {name: item[name] for name in ("status", "url")} for item in read_items(lab.directory / "items.jsonl")
    ]
    assert list(column_types(lab.directory / "items.parquet")) == ["status", "url", "_other"]
    check_items([lab.directory / "items.parquet"], items)
    assert outputs(lab) == ["items.parquet"]


def test_python_documentation(lab: Lab) -> None:
    if not DOCS.is_dir():
        raise Skip("python3-doc is not installed")

    class Handler(SimpleHTTPRequestHandler):
        def log_message(self, format: str, *arguments: Any) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Handler, directory=DOCS))
    threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
    lab.callback(server.shutdown)
    url, pages = f"http://127.0.0.1:{server.server_port}/index.html", 520 if lab.options.full else 20
    run(lab, "crawl", url, *FAST, *BOTH, "--content", "markdown", "--max-pages", pages, code=4)
    assert len(check_against_lines(lab, "items.parquet")) == pages
    assert not any(row["_other"] for row in read_rows([lab.directory / "items.parquet"]))


def test_resume_and_empty_run(lab: Lab) -> None:
    serve_items(lab, generate(seed=5, count=200), 20)
    path = lab.directory / "items.parquet"
    path.symlink_to("target.parquet")
    run(lab, "crawl", "--module", "api.toml", *FAST, *BOTH, "--max-pages", 4, code=4)
    assert len(check_against_lines(lab, "items.parquet")) == 80
    shutil.copytree(lab.directory / ".mocra", lab.directory / "backup")

    path.resolve().rename(lab.directory / "moved")
    done = run(lab, "crawl", "--resume", ".mocra/api", "--max-pages", 10, code=1)
    assert "no longer contains the 80 rows" in done.stderr and not path.exists(), done.stderr
    (lab.directory / "moved").rename(path.resolve())
    # The copied state is behind the finished file, and must not cut it.
    for state, code in ((".mocra/api", 0), ("backup/api", 1)):
        run(lab, "crawl", "--resume", state, "--max-pages", 100, code=code)
        assert len(check_against_lines(lab, "items.parquet")) == 200
        assert path.is_symlink() and pq.read_metadata(path).num_row_groups == 1

    for flags in (["--fresh"], ["--no-state"]):
        site = serve_items(lab, [{"id": 1}], 1, id={"type": "int"})
        site.pages["/0"].body = "[]"
        run(lab, "crawl", "--module", "api.toml", *FAST, *BOTH, "--allow-empty", *flags)
        assert read_rows([path]) == [] and column_types(path)["id"] == "int64"


def test_an_early_stop_or_kill_fixes_no_types(lab: Lab) -> None:
    items = [{"id": n, "price": 10.5 if n > 9 else 10, "off": 5 if n > 9 else None} for n in range(20)]
    site = serve_items(lab, items, 5)
    run(lab, "crawl", "--module", "api.toml", *FAST, *BOTH, "--concurrency", 1, "--max-pages", 1, code=4)
    assert column_types(lab.directory / "items.parquet")["price"] == TYPES["count"]

    third, killed = site.pages["/10"], threading.Event()
    site.pages["/10"] = Reply(lambda: [third.body.encode()] if killed.wait(120) else [], third.type)
    process = start(lab, "crawl", "--resume", ".mocra/api", "--max-pages", 9, "--quiet")
    spool = lab.directory / "items.parquet.spool"
    wait_until("the second page's items", lambda: spool.exists() and b'"id":9' in spool.read_bytes())
    process.kill()
    process.wait()
    killed.set()
    done = run(lab, "crawl", "--resume", ".mocra/api", "--max-pages", 9, "--json")
    assert not warnings(json.loads(done.stdout)), done.stdout
    rows = read_rows([lab.directory / "items.parquet"])
    assert sorted(rows, key=lambda row: row["id"]) == [item | {"_other": None} for item in items], rows


def test_half_an_emoji_leaves_json_lines_readable(lab: Lab) -> None:
    texts = ["a\ud83d", "\ude00a", "\ud83d\ud83d\ude00\ude00", "\\ud83d", "\ud83d\n", "\ud7ff"]
    site = serve_items(lab, [{"user": {"bio": [text], text: 1}} for text in texts], 10)
    site.pages["/0"].body = site.pages["/0"].body.replace("ude00", "uDE00")
    run(lab, "crawl", "--module", "api.toml", *FAST, *BOTH)
    repaired = [text.encode("utf-16", "surrogatepass").decode("utf-16", "replace") for text in texts]
    path = lab.directory / "items.jsonl"
    assert [item["user"] for item in read_items(path)] == [{"bio": [text], text: 1} for text in repaired]
    assert duckdb.execute("SELECT count(*) FROM read_json(?)", [str(path)]).fetchall() == [(len(texts),)]


def test_columns_that_differ_only_in_case(lab: Lab) -> None:
    serve_items(lab, [{"Name": "a", "name": "b", "size": 1}], 1)
    crawl = ("crawl", "--module", "api.toml", *FAST, "--no-state", "--json", "-o")
    for name in ("items.parquet", "items.csv"):
        [warning] = json.loads(run(lab, *crawl, name).stdout)["warnings"]
        assert (warning["code"], warning["example"]) == ("similar_columns", "Name and name"), warning
        assert not json.loads(run(lab, *crawl, name, "--fields", "name,size").stdout)["warnings"]


def test_scheduled_runs_append(lab: Lab) -> None:
    site = Site(lab, {"/": article("a")})
    process = start(lab, "crawl", site.url + "/", *FAST, *BOTH, "--every", "* * * * * *", "--quiet")
    wait_until("a third run", lambda: site.paths.count("/") >= 3)
    process.send_signal(signal.SIGINT)
    process.wait(60)
    assert outputs(lab) == ["items.parquet"] and len(check_against_lines(lab, "items.parquet")) >= 2


def crawl_through_kills(lab: Lab, site: Site, kills: int, *flags: str) -> set[str]:
    """Ends the crawl at seeded points, and checks that no finished file is unreadable or loses its rows.

    Returns the files that were open at a Ctrl-C, which finishes a part at any size.
    """
    rng, finished, stopped = random.Random(6), {}, set()
    # An earlier crawl's files stay until the first write.
    earlier = set(lab.directory.glob("*.parquet"))
    arguments = ["crawl", "--module", "api.toml", *FAST, *BOTH, "--concurrency", "1", *flags]

    def has_reached(goal: int, process: subprocess.Popen[bytes]) -> bool:
        return len(set(site.paths)) >= goal or process.poll() is not None

    for number in range(kills):
        # Only new pages count. A page that is being parsed at three kills would become a dead letter.
        goal = len(set(site.paths)) + rng.randint(2, len(site.pages) // kills)
        process = start(lab, *arguments, "--quiet")
        wait_until("pages", functools.partial(has_reached, goal, process), interval=0.002)
        process.send_signal(signal.SIGINT if number % 3 == 1 else signal.SIGKILL)
        process.wait()
        paths = sorted(set(lab.directory.glob("*.parquet")) - earlier)
        for path in paths:
            pq.read_table(path)
        if number % 3 == 1:
            stopped |= {path.name for path in paths[-1:]}
        # Only the last file can be resumed.
        finished |= {path: path.read_bytes() for path in paths[:-1] if path not in finished}
        arguments = ["crawl", "--resume", ".mocra/api"]
    run(lab, *arguments)
    assert all(path.read_bytes() == content for path, content in finished.items())
    return stopped


def test_kills(lab: Lab) -> None:
    site = serve_items(lab, generate(seed=7, count=1500), 10)
    crawl_through_kills(lab, site, 30 if lab.options.full else 5)
    assert outputs(lab) == ["items.parquet"]
    assert sorted(item["id"] for item in check_against_lines(lab, "items.parquet")) == list(range(1500))


@pytest.mark.slow
def test_kills_across_row_groups(lab: Lab) -> None:
    items = [{"id": number, "text": f"{number:07} " * 12_500} for number in range(1500)]
    crawl_through_kills(lab, serve_items(lab, items, 5), 20)
    assert len(check_against_lines(lab, "items.parquet")) == len(items)
    assert pq.read_metadata(lab.directory / "items.parquet").num_row_groups == 5


@pytest.mark.variants
def test_rotation_through_kills(lab: Lab) -> None:
    site = serve_items(lab, generate(seed=8, count=1500), 10)
    for stale in ("items-00090.parquet", "items-00091.parquet.partial"):
        (lab.directory / stale).write_text("from an earlier crawl")
    stopped = crawl_through_kills(lab, site, 30 if lab.options.full else 4, "--rotate", "20kB")
    names = outputs(lab)
    assert len(names) > 3 and names == [f"items-{n + 1:05}.parquet" for n in range(len(names))], names
    assert len(check_against_lines(lab, *names)) == 1500
    sizes = {name: (lab.directory / name).stat().st_size for name in names}
    assert max(sizes.values()) < 30_000, sizes
    assert all(sizes[name] > 12_000 for name in set(names[:-1]) - stopped), (sizes, stopped)

    run(lab, "crawl", "--module", "api.toml", *FAST, *BOTH, "--no-state", "--rotate", "50kB")
    assert 1 < len(outputs(lab)) < len(names) and len(check_against_lines(lab, *outputs(lab))) == 1500


def test_finished_files_can_be_moved_before_a_resume(lab: Lab) -> None:
    site = serve_items(lab, generate(seed=11, count=1000), 10)
    # A slow last page keeps the crawl from finishing its last file.
    last, killed = site.pages["/990"], threading.Event()
    site.pages["/990"] = Reply(lambda: [last.body.encode()] if killed.wait(120) else [], last.type)
    process = start(lab, "crawl", "--module", "api.toml", *FAST, *BOTH, "--rotate", "15kB", "--quiet")
    wait_until("a finished file", lambda: "items-00002.parquet" in outputs(lab), interval=0.002)
    process.kill()
    process.wait()
    killed.set()
    for path in lab.directory.glob("*.parquet"):
        path.rename(path.with_name("done-" + path.name))
    run(lab, "crawl", "--resume", ".mocra/api")
    assert len(check_against_lines(lab, *outputs(lab))) == 1000


def test_full_disk(lab: Lab) -> None:
    """The file size limit stands in for a full disk. The run's own files stay below it."""
    rng = random.Random(9)
    serve_items(lab, [{"id": number, "text": rng.randbytes(5000).hex()} for number in range(60)], 5)

    def limit() -> None:
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (200_000, 200_000))

    flags = ("--module", "api.toml", *FAST, "-o", "items.parquet", "--no-state")
    done = run(lab, "crawl", *flags, code=5, preexec_fn=limit)
    assert "no space left" in done.stderr and outputs(lab) == [], done.stderr


def test_bad_destinations(lab: Lab) -> None:
    site = serve_items(lab, generate(seed=10, count=3), 1)
    (lab.directory / "folder.parquet").mkdir()
    os.mkfifo(lab.directory / "pipe.parquet")
    crawl = ("crawl", "--module", "api.toml", *FAST, "--no-state", "-o")
    for name, code, message in [
        ("items.parquet.gz", 2, "already compressed"),
        ("folder.parquet", 1, "regular file"),
        ("pipe.parquet", 1, "regular file"),
        ("missing/items.parquet", 1, "does not exist"),
    ]:
        assert message in run(lab, *crawl, name, code=code).stderr, name
    assert not site.requests
    assert "another run" in run(lab, *crawl, "a.parquet", "-o", "./a.parquet", code=1).stderr
    assert len(read_rows([lab.directory / "a.parquet"])) <= 3

    sinks = [{"type": "parquet", "path": "items.parquet", "rotate_bytes": 1, "batch": 5}]
    (lab.directory / "node.toml").write_text(f"sinks = {toml(sinks)}\n")
    done = run(lab, "config", "check", "node.toml", code=2)
    assert all(text in done.stdout + done.stderr for text in ("{run}", "1 kB to 500 GB", "batch")), done


@pytest.mark.variants
def test_sharded_run_through_a_kill(lab: Lab) -> None:
    web = Web(lab, hosts=8, pages=40)
    sinks = [{"type": "parquet", "path": "{directory}/{module}-{run}.parquet"}]
    config = {"modules": [web.module()], "sinks": sinks, "politeness": {"delay_ms": 100}}
    cluster = lab.cluster(1, sharded(NATS(lab), 2, config))
    [node] = cluster.nodes
    wait_balanced(cluster)
    assert "lost with its disk" in node.log
    run_id = node.dispatch("pages")
    path = node.data / f"runs/{run_id}/pages-{run_id}.parquet"
    wait_until("committed items", lambda: [p for p in path.parent.glob("*.spool") if p.stat().st_size > 5000])
    node.kill()
    node.start().wait_for_run(run_id)
    wait_until("the finished file", path.exists)
    rows = read_rows([path])
    assert sorted({row["_mocra_id"]: row["url"] for row in rows}.values()) == web.urls()
