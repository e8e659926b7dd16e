"""Output files that are rotated, moved or replaced while a crawl has them open."""

import json
import signal
import subprocess
import time

import pytest
from Commands.histories import DISTURBANCES, OUTPUTS, held_crawl, make_site, snapshot, urls_in
from Commands.resumes import FINISH, begin
from Commands.support import FAST, preloading, run, sites, wait_until, write

NEW_INODE_NUMBERS = """
static _Atomic int next = 1;
static int renumber(int result, struct stat *status) {
    if (result == 0 && S_ISREG(status->st_mode)) status->st_ino = next++;
    return result;
}
int stat(const char *path, struct stat *status) { return renumber(REAL(stat)(path, status), status); }
int fstat(int file, struct stat *status) { return renumber(REAL(fstat)(file, status), status); }
"""


def crawl_while(lab, name, action, *flags, **options):
    """Crawls ten pages, and calls `action` with a file once that has content."""
    site, path = make_site(lab, 9), lab.directory / name
    command = [lab.binary, "crawl", site.url, *FAST, "--concurrency=1", *flags]
    with held_crawl(lab, site, command, 5, cwd=lab.directory, **options) as process:
        wait_until("the output", lambda: path.exists() and path.stat().st_size > 0)
        if path.suffix == ".sqlite":
            wait_until("a row", lambda: has_rows(path))
        action(path)
    said = process.communicate(timeout=300)[1]
    return process.returncode, said


def has_rows(database):
    log = database.with_name(database.name + "-wal")
    return log.exists() and b"http://" in log.read_bytes()


def cases(every, quick):
    marks = [pytest.mark.slow, pytest.mark.sinks]
    return [pytest.param(*case, marks=[] if case in quick else marks) for case in every]


@pytest.mark.parametrize(
    ("form", "how"),
    cases(
        [(form, how) for form in ("jsonl", "csv", "parquet", "warc.gz", "sqlite") for how in DISTURBANCES],
        [("jsonl", "cut"), ("csv", "replace"), ("parquet", "cut"), ("sqlite", "compress")],
    ),
)
def test_a_crawl_in_memory_reports_a_disturbed_file(lab, form, how):
    name = f"a.{form}" + ".partial" * (form == "parquet")
    code, said = crawl_while(lab, name, DISTURBANCES[how], "--no-state", f"-o=a.{form}")
    assert code == 1 and "items may be missing" in said, said
    if how == "replace":
        assert set((lab.directory / name).read_text().split()) == {"mine"}


def test_a_longer_file_that_is_copied_over_the_output_is_noticed(lab):
    code, said = crawl_while(lab, "a.jsonl", lambda path: path.write_text("mine\n" * 9999), "-o=a.jsonl")
    assert code == 1 and "--restart-outputs" in said, said


def test_a_parquet_file_does_not_replace_one_that_has_taken_its_name(lab):
    flags = ("--state=state", "-o=a.parquet")
    code, said = crawl_while(lab, "a.parquet.partial", lambda _: write(lab, "a.parquet", "mine"), *flags)
    assert code == 1 and (lab.directory / "a.parquet").read_text() == "mine", said
    (lab.directory / "a.parquet").unlink()
    run(lab, *FINISH)
    assert len(urls_in(lab.directory / "a.parquet")) == 10


@pytest.mark.parametrize(("how", "expected"), [("rename", 0), ("compress", 1), ("cut", 1)])
def test_the_file_of_standard_output_may_be_renamed_but_not_deleted_or_cut(lab, how, expected):
    with (lab.directory / "a.jsonl").open("a") as file:
        code, said = crawl_while(lab, "a.jsonl", DISTURBANCES[how], "--no-state", stdout=file)
    assert code == expected, said


def test_another_program_may_append_link_and_touch(lab):
    def use(path):
        with path.open("a") as file:
            file.write('{"url": "mine"}\n')
        path.with_name("link").hardlink_to(path)
        path.touch()

    code, said = crawl_while(lab, "a.jsonl", use, "--no-state", "-o=a.jsonl")
    assert code == 0 and len(urls_in(lab.directory / "a.jsonl")) == 11, said


def test_unstable_inode_numbers_neither_cause_an_error_nor_hide_one(lab):
    names, env = ["a.jsonl", "a.parquet", "a.warc", "a.sqlite"], preloading(lab, NEW_INODE_NUMBERS)
    run(lab, "crawl", make_site(lab, 9).url, *FAST, *[f"-o={name}" for name in names], env=env)
    assert all(len(set(urls_in(lab.directory / name))) == 10 for name in names)
    assert crawl_while(lab, "b.jsonl", DISTURBANCES["replace"], "-o=b.jsonl", env=env)[0] == 1


@pytest.mark.parametrize(("form", "rotates"), cases(OUTPUTS, [("csv.gz", False), ("warc", True)]))
def test_an_option_starts_a_file_again_that_was_moved_away(lab, form, rotates):
    (out := lab.directory / "out").mkdir()
    flags = [f"-o=out/a.{form}", *["--rotate=1MB"] * rotates]
    site = begin(lab, *flags)
    if rotates:
        # Only a crash leaves a part open.
        with held_crawl(lab, site, [lab.binary, *FINISH, "--concurrency=1"], 4, cwd=lab.directory) as process:
            wait_until("a commit", lambda: is_refused_without_files(lab))
            process.kill()
        process.communicate()
    old = out.rename(lab.directory / "old")
    out.mkdir()
    said = run(lab, *FINISH, code=1).stderr
    assert "--restart-outputs" in said and "progress is saved" not in said
    summary = json.loads(run(lab, *FINISH, "--restart-outputs", code=3).stdout)
    assert list(sites.warnings(summary)) == ["output_moved"]
    [new] = out.glob(f"a*.{form}")
    assert new.name == f"a{'-00003' * rotates}.{form}"
    # The open part of these formats cannot be read.
    if not (rotates and form in ("json", "parquet")):
        assert len({url for path in [new, *old.glob(f"a*.{form}")] for url in urls_in(path)}) == 10
    before = snapshot(out)
    assert not json.loads(run(lab, *FINISH, "--restart-outputs").stdout)["warnings"]
    assert snapshot(out) == before


def is_refused_without_files(lab):
    """Whether the state has a commit in the open part, so that a copy of it misses that part."""
    subprocess.run("rm -rf copy; mkdir -p copy/out; cp -r state copy", shell=True, cwd=lab.directory)
    command = [lab.binary, "crawl", "--resume=copy/state", "--max-pages=1"]
    return b"no longer contains" in subprocess.run(command, cwd=lab.directory, capture_output=True).stderr


@pytest.mark.parametrize(
    ("output", "other"), [("a.jsonl", "a.jsonl"), ("a.sqlite", "a.sqlite-wal"), ("a.warc.gz", "a.cdxj")]
)
def test_a_restart_destroys_no_file(lab, output, other):
    begin(lab, f"-o={output}")
    (lab.directory / output).unlink()
    write(lab, other, "mine\n")
    said = run(lab, *FINISH, "--restart-outputs", code=1).stderr
    assert other in said and ("name plus -wal" in said) == other.endswith("-wal")
    assert (lab.directory / other).read_text() == "mine\n"


def test_dated_outputs_share_one_warning(lab):
    begin(lab, "-o=1.jsonl")
    run(lab, "crawl", "--resume=state", "--max-pages=5", "-o=2.jsonl", code=4)
    assert run(lab, *FINISH, "--quiet", "-o=3.jsonl", code=3).stderr.count("output_incomplete") == 1


def test_a_markdown_directory_that_is_removed_during_a_crawl_is_reported(lab):
    def remove(rows):
        # All pages before the held one: a removal during a file's write would end the run with an error.
        wait_until("the rows, which follow their files", lambda: rows.read_text().count("\n") >= 4)
        (lab.directory / "pages").rename(lab.directory / "old")

    _, said = crawl_while(lab, "a.jsonl", remove, "--no-state", "-o=a.jsonl", "--markdown-dir=pages")
    assert "output_incomplete" in said, said


def test_a_second_ctrl_c_during_the_last_delivery_exits_with_13(lab):
    text = "<h1>" + "word " * 10_000 + "</h1>"
    site = sites.Site(lab, {f"/{number}": sites.Reply(text) for number in range(20)})
    urls = [site.url + path for path in site.pages]
    command = [lab.binary, "crawl", *urls, *FAST, "--state=state", "--select=h=css:h1::text", "-o", "-"]
    process = subprocess.Popen(command, cwd=lab.directory, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    lab.callback(process.kill)
    wait_until("all requests", lambda: len(site.requests) > len(urls))
    process.send_signal(signal.SIGINT)
    assert any(b"stopping:" in line for line in process.stderr)
    # The pages commit meanwhile, and their items fill the pipe.
    time.sleep(1)
    process.send_signal(signal.SIGINT)
    # The handler needs time before the pipe is drained, but the forced exit after 2 s must not come first.
    time.sleep(1)
    said = process.communicate(timeout=300)[1]
    assert process.returncode == 13, said
