"""Parts and their manifests, outputs that change between starts, and several seed lists."""

import json
import shutil
import subprocess
import threading

import pytest
from Commands.histories import make_site, urls_in
from Commands.support import FAST, read_items, run, sites, wait_until, write


def incomplete(done):
    warnings = json.loads(done.stdout)["warnings"]
    return {w["subject"].rpartition("/")[2]: w["count"] for w in warnings if w["code"] == "output_incomplete"}


@pytest.mark.parametrize("state", ["--state=state", "--no-state"])
def test_an_idle_crawl_finishes_its_parts_by_age(lab, state):
    site, release = make_site(lab, 3), threading.Event()
    lab.callback(release.set)
    site.observers.append(lambda request: request.path == "/2" and release.wait())
    names = ["a.jsonl.gz", "a.parquet", "a.warc"]
    process = sites.start(
        lab, "crawl", site.url, *FAST, state, "--rotate-time=200ms", *[f"-o={n}" for n in names]
    )

    def listed(name, kind):
        path = lab.directory / f"_{name}.{kind}.json"
        assert path.exists()
        manifest = json.loads(path.read_text())
        assert manifest["complete"] == (kind == "manifest")
        return {url for part in manifest["parts"] for url in urls_in(lab.directory / part["key"])}

    wait_until("the parts", lambda: all(len(listed(name, "manifest.partial")) == 3 for name in names))
    assert not list(lab.directory.glob("*.manifest.json"))
    release.set()
    assert process.wait() == 0
    assert all(len(listed(name, "manifest")) == 4 for name in names)


def test_the_summary_counts_what_each_output_lacks(lab):
    resume = ("crawl", "--resume=state", "--json")
    run(lab, *resume, make_site(lab, 9).url, *FAST, "-o=a.jsonl", "-o=a.warc", "--max-pages=3", code=4)
    done = run(lab, *resume, "-o=b.csv", "--max-pages=5", code=4)
    assert incomplete(done) == {"a.jsonl": 2, "a.warc": 2, "b.csv": 3}
    assert incomplete(run(lab, *resume, "-o=a.jsonl", "--max-pages=-", code=3)) == {
        "a.jsonl": 2,
        "a.warc": 7,
        "b.csv": 8,
    }
    assert len(read_items(lab.directory / "a.jsonl")) == 8


def test_a_renamed_output_and_a_moved_state_continue(lab):
    forms = ["jsonl", "parquet", "warc"]
    run(
        lab,
        "crawl",
        make_site(lab, 9).url,
        *FAST,
        "--state=state",
        *[f"-o=a.{f}" for f in forms],
        "--max-pages=3",
        code=4,
    )
    (lab.directory / "far").mkdir()
    shutil.move(lab.directory / "state", lab.directory / "far")
    run(lab, "crawl", "--resume=far/state", "--max-pages=5", code=4)
    for form in forms:
        (lab.directory / f"a.{form}").rename(lab.directory / f"b.{form}")
    assert not incomplete(
        run(lab, "crawl", "--resume=far/state", "--json", *[f"-o=b.{f}" for f in forms], "--max-pages=-")
    )
    assert all(len(set(urls_in(lab.directory / f"b.{form}"))) == 10 for form in forms)


@pytest.mark.parametrize("name", ["a.sqlite", "a.warc.gz"])
def test_a_resume_refuses_an_output_that_has_vanished(lab, name):
    run(lab, "crawl", make_site(lab, 5).url, *FAST, "--state=state", "-o", name, "--max-pages=3", code=4)
    (lab.directory / name).unlink()
    assert name in run(lab, "crawl", "--resume=state", "--max-pages=-", code=1).stderr
    assert not (lab.directory / name).exists()


@pytest.mark.parametrize(
    ("name", "text", "flags", "code"),
    [("b.jsonl", "{}\n", [], 3), ("b.jsonl", "{}", [], 1), ("b.json", "[]\n", ["--output-array"], 1)],
)
def test_a_resume_appends_to_another_file_only_without_damage(lab, name, text, flags, code):
    run(lab, "crawl", make_site(lab, 5).url, *FAST, "--state=state", "-o=a.jsonl", "--max-pages=3", code=4)
    (lab.directory / name).write_text(text)
    run(lab, "crawl", "--resume=state", "--max-pages=-", "-o", name, *flags, code=code)
    after = (lab.directory / name).read_text()
    assert after.startswith(text) and (after == text) == (code == 1)


def test_a_crawl_that_had_written_nothing_does_not_replace_a_later_crawls_file(lab):
    site, name = make_site(lab, 1), write(lab, "a.jsonl", "yesterday\n")
    run(
        lab,
        "crawl",
        site.url + "/gone",
        site.url,
        *FAST,
        "--state=state",
        "-o",
        name,
        "--max-pages=1",
        code=4,
    )
    write(lab, name, "today\n")
    run(lab, "crawl", "--resume=state", "--max-pages=-", code=1)
    assert (lab.directory / name).read_text() == "today\n"


@pytest.mark.unshare("--net", "--mount")
def test_the_disk_reserve_covers_the_disks_of_outputs(lab):
    (disk := lab.directory / "small").mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", disk], check=True)
    lab.callback(subprocess.run, ["umount", disk], check=True)
    command = ("crawl", make_site(lab, 1).url, *FAST, "--disk-reserve=2MB", "--fresh")
    for output in (
        "-o=small/a.jsonl",
        "-o=small/a.sqlite",
        "--save=small/files",
        "--markdown-dir=small/pages",
    ):
        assert "small" in run(lab, *command, output, code=5).stderr, output
    run(lab, *command, "-o=/dev/null")


def test_every_list_of_from_is_read(lab):
    site = make_site(lab, 3)
    lists = [
        "--from=" + write(lab, "a.txt", f"{site.url}/0\n{site.url}/1\n"),
        "--from=" + write(lab, "b.txt", f"{site.url}/0\n"),
        "--from=" + write(lab, "c.csv", f"url,customer\n{site.url}/2,17\n"),
    ]
    run(lab, "crawl", *lists, *FAST, "--depth=0", "-o=a.jsonl")
    assert sorted(url[-1] for url in urls_in(lab.directory / "a.jsonl")) == ["0", "1", "2"]
    run(lab, "crawl", *lists, *FAST, "--list", "-o=a.jsonl")
    rows = sorted((row["input_line"], row["url"][-1]) for row in read_items(lab.directory / "a.jsonl"))
    assert rows == [(1, "0"), (2, "1"), (3, "0"), (5, "2")]


def test_a_link_check_waits_for_its_own_site_outside_the_patterns(lab):
    site = sites.Site(
        lab, {"/docs/": sites.links("/prices", "/docs/a"), "/docs/a": sites.links("/docs/lost")}
    )
    replies = [sites.article("prices"), sites.Reply(status=429, headers={"Retry-After": "1"})]
    site.observers.append(lambda r: r.path == "/prices" and site.pages.update({r.path: replies.pop()}))
    assert (
        "/docs/lost"
        in run(lab, "crawl", site.url + "/docs/", *FAST, "--check-links", "--include=/docs/", code=3).stdout
    )
