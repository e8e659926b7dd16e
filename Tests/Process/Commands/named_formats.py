"""An output file has the format of its name."""

import csv
import gzip
import json
import threading

import pytest
from Commands.histories import make_site, urls_in
from Commands.support import FAST, Reply, Site, read_items, run, sites, wait_until

RESUME = ("crawl", "--resume=state", "--max-pages=-")


def table(path, dialect):
    with (gzip.open if path.suffix == ".gz" else open)(path, "rt", encoding="utf-8", newline="") as file:
        return list(csv.DictReader(file, dialect=dialect))


def test_json_and_csv_read_every_file_back_after_a_stop_and_a_kill(lab):
    site, reached, killed = make_site(lab, 12), threading.Event(), threading.Event()
    lab.callback(killed.set)
    site.observers.append(lambda request: request.path == "/8" and (reached.set() or killed.wait()))
    names = ["a.jsonl", "a.json", "b.JSON.gz", "a.tsv", "b.tsv.gz", "a.csv"]
    run(lab, "crawl", site.url, *FAST, "--state=state", *[f"-o={n}" for n in names], "--max-pages=3", code=4)
    assert len(json.loads((lab.directory / "a.json").read_text())) == 3
    process = sites.start(lab, *RESUME)
    wait_until("new items", lambda: reached.is_set() and (lab.directory / "a.json").read_text()[-1] == "}")
    process.kill()
    process.wait()
    killed.set()
    assert "note" not in run(lab, *RESUME).stderr
    items = read_items(lab.directory / "a.jsonl")
    assert len(items) == 13
    assert json.loads((lab.directory / "a.json").read_text()) == items
    assert json.loads(gzip.decompress((lab.directory / "b.JSON.gz").read_bytes())) == items
    rows = table(lab.directory / "a.csv", "excel")
    assert [row["url"] for row in rows] == [item["url"] for item in items]
    assert [table(lab.directory / name, "excel-tab") for name in ("a.tsv", "b.tsv.gz")] == [rows, rows]


def test_cells_come_back_as_the_page_has_them(lab):
    texts = ["+49 30 1234567", "-20%", "-5 °C", 'a\t"b",\nc', "+SUM(A1:A9)"]
    site = Site(lab, {"/": Reply(json.dumps(texts), "application/json")})
    selects = [f"--select=c{n}=json:$[{n}]" for n in range(len(texts))]
    run(lab, "crawl", site.url, *FAST, "--no-state", *selects, "-o=a.csv", "-o=a.tsv")
    for name, dialect in (("a.csv", "excel"), ("a.tsv", "excel-tab")):
        (row,) = table(lab.directory / name, dialect)
        assert [row[f"c{n}"] for n in range(len(texts))] == [*texts[:-1], "'" + texts[-1]]


def test_each_part_is_an_array(lab):
    run(lab, "crawl", make_site(lab, 9).url, *FAST, "--state=state", "-o=a.json", "--rotate=1kB")
    parts = sorted(lab.directory.glob("a-*.json"))
    assert len(parts) > 1 and len({url for part in parts for url in urls_in(part)}) == 10


@pytest.mark.parametrize("name", ["a.XLSX", "a.xml.gz", "a.jsonl.xz", "a.tar.gz"])
def test_a_format_that_mocra_cannot_write_is_refused_before_any_request(lab, name):
    site = make_site(lab, 1)
    assert f"-o {name}: " in run(lab, "crawl", site.url, *FAST, "-o", name, code=2).stderr
    assert not site.requests and not (lab.directory / name).exists()


def test_a_crawl_that_began_with_lines_keeps_them(lab):
    names = ["a.json", "b.tsv", "c.xlsx"]
    outputs = [f"-o={name}.jsonl" for name in names]
    run(lab, "crawl", make_site(lab, 5).url, *FAST, "--state=state", *outputs, "--max-pages=3", code=4)
    # Gives the crawl the names and the plan that an earlier release would have.
    stored = lab.directory / "state/crawl.json"
    plan = json.loads(stored.read_text().replace(".jsonl", ""))
    del plan["checksum"], plan["lineOutputs"]
    stored.write_text(json.dumps(plan))
    for name in names:
        (lab.directory / f"{name}.jsonl").rename(lab.directory / name)
    run(lab, "crawl", "--resume=state", "--max-pages=4", code=4)
    assert run(lab, *RESUME).stderr.count("gets JSON Lines") == 3
    assert [len(read_items(lab.directory / name)) for name in names] == [6, 6, 6]


@pytest.mark.parametrize(("old", "new"), [("a.jsonl", "a.json"), ("a.json", "a.jsonl")])
def test_a_resume_refuses_a_file_that_was_renamed_to_the_other_layout(lab, old, new):
    run(lab, "crawl", make_site(lab, 5).url, *FAST, "--state=state", "-o", old, "--max-pages=3", code=4)
    path = (lab.directory / old).rename(lab.directory / new)
    before = path.read_bytes()
    assert "the crawl began it as" in run(lab, *RESUME, "-o", new, code=1).stderr
    assert path.read_bytes() == before


def test_a_schedule_appends_lines_and_writes_dated_arrays(lab):
    outputs = ["-o=all.json", "-o=run-{time}.json"]
    process = sites.start(lab, "crawl", make_site(lab, 1).url, *FAST, "--every=* * * * * *", *outputs)
    wait_until("three runs", lambda: len(list(lab.directory.glob("run-*.json"))) > 2)
    process.terminate()
    process.wait()
    assert len(read_items(lab.directory / "all.json")) >= 4
    assert len(urls_in(min(lab.directory.glob("run-*.json")))) == 2
