"""No command destroys a user's file, and losses are reported."""

import gzip
import json
import os
import threading
from collections.abc import Iterator

from Commands.support import (
    DEAD,
    FAST,
    NO_RETRIES,
    Lab,
    Reply,
    Resolver,
    Site,
    read_items,
    run,
    sites,
    wait_until,
    write,
)

OUTPUTS = ("a.jsonl", "a.csv.gz", "a.parquet", "a.warc.gz")
TO_ALL = [f"--output={name}" for name in OUTPUTS]


def contents(lab: Lab) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in lab.directory.iterdir() if path.is_file()}


def test_an_input_is_never_an_output(lab: Lab) -> None:
    site = Site(lab, {"/": sites.article("bees")})
    for name in ("x.csv", "part-00002.csv"):
        write(lab, name, f"url,customer\n{site.url},17\n")
    (lab.directory / "folder").mkdir()
    os.symlink("x.csv", lab.directory / "soft.csv")
    os.link(lab.directory / "x.csv", lab.directory / "hard.csv")
    module = '[[modules]]\nname = "m"\nstart = [{ from = "x.csv" }]\n'
    module += 'nodes = [{ key = "p", fields.h = "css:h1" }]'
    os.symlink(write(lab, "m.toml", module), lab.directory / "m.jsonl")
    write(lab, "cookies.txt", "127.0.0.1\tFALSE\t/\tFALSE\t0\ta\t1\n")
    run(lab, "crawl", site.url, *FAST, "--no-state", "-o", "a.warc.gz")
    os.symlink("a.warc.gz", lab.directory / "items.jsonl.gz")
    before, requests = contents(lab), len(site.requests)
    spellings = ["x.csv", "./x.csv", "folder/../x.csv", lab.directory / "x.csv", "soft.csv", "hard.csv"]
    commands = [["--from=x.csv", "-o", name] for name in spellings] + [
        ["--from=soft.csv", "--list", "-o", "other.jsonl", "-o", "x.csv"],
        ["--from=part-00002.csv", "-o", "part.csv", "--rotate=1MB"],
        ["--module=m.toml", "-o", "x.csv"],
        ["--module=m.toml", "-o", "m.jsonl"],
        [site.url, "--cookie-file=cookies.txt", "-o", "cookies.txt"],
    ]
    for command in commands:
        assert "would overwrite" in run(lab, "crawl", *command, *FAST, code=2).stderr, command
    with open(lab.directory / "x.csv") as file:
        run(lab, "crawl", "--from=-", "-o", "x.csv", *FAST, code=2, stdin=file)
    assert "same file" in run(lab, "crawl", site.url, "-o", "x.csv", "-o", "soft.csv", *FAST, code=2).stderr
    assert "would overwrite" in run(lab, "replay", "--warc=a.warc.gz", "-o", "items.jsonl.gz", code=2).stderr
    assert contents(lab) == before and len(site.requests) == requests


def test_a_crawl_without_a_success_keeps_the_earlier_output(lab: Lab) -> None:
    site, resolver = Site(lab, {"/": sites.article("bees"), "/down": Reply(status=500)}), Resolver(lab, {})
    for more in ([], ["--rotate=1MB"]):
        run(lab, "crawl", site.url, *FAST, *TO_ALL, *more)
        before = contents(lab)
        for seed in ("http://lost.test/", DEAD, site.url + "/down"):
            for state in ("--no-state", "--state=state"):
                # A stored crawl archives every response.
                outputs = TO_ALL if seed != site.url + "/down" or state == "--no-state" else ("-o", "a.jsonl")
                flags = (*FAST, *outputs, *more, *NO_RETRIES, *resolver.flags, state, "--quiet")
                assert "output_kept" in run(lab, "crawl", seed, *flags, code=1).stderr
                assert contents(lab) == before, (seed, flags)
    # The failures are still in the state directory.
    run(lab, "crawl", "--resume=state", "-o", "failures.jsonl", code=1)
    assert [item["status"] for item in read_items(lab.directory / "failures-00001.jsonl")] == [500]


def test_the_first_success_replaces_it_and_no_row_is_lost(lab: Lab) -> None:
    site = Site(lab, {"/": sites.article("bees")})
    name = write(lab, "list.txt", f"{site.url}/gone\n{site.url}/lost\n{site.url}/\n")
    for state in ("--no-state", "--state=state"):
        for output in OUTPUTS:
            write(lab, output, "yesterday\n")
        run(lab, "crawl", "--from", name, "--list", *FAST, *TO_ALL, state)
        assert sorted(row["status"] for row in read_items(lab.directory / "a.jsonl")) == [200, 404, 404]
        archive = gzip.decompress((lab.directory / "a.warc.gz").read_bytes())
        assert archive.count(b"WARC-Type: response") + archive.count(b"WARC-Type: revisit") == 4
        assert not any(b"yesterday" in content for content in contents(lab).values())


def test_error_responses_reach_a_list_and_an_archive_through_a_resume(lab: Lab) -> None:
    site = Site(lab, {"/": sites.article("bees")})
    inputs, rows = write(lab, "l.txt", site.url + "/gone"), write(lab, "l.jsonl", "old")
    run(lab, "crawl", "--from", inputs, "--list", *FAST, "-o", rows, code=1)
    assert [row["status"] for row in read_items(lab.directory / "l.jsonl")] == [404]
    flags = (*FAST, "--state=state", "-o", write(lab, "a.warc", "old"))
    process = sites.start(lab, "crawl", site.url + "/gone", site.url, *flags, "--max-pages=1")
    process.wait()
    run(lab, "crawl", "--resume=state", "--max-pages=9")
    assert f"WARC-Target-URI: {site.url}/gone" in (lab.directory / "a.warc").read_text()


def test_it_survives_a_kill_before_the_first_success(lab: Lab) -> None:
    release = threading.Event()
    lab.callback(release.set)

    def held() -> Iterator[bytes]:
        release.wait()
        yield b"<title>Late</title>"

    site = Site(lab, {"/": Reply(held)})
    write(lab, "a.jsonl", "yesterday\n")
    process = sites.start(lab, "crawl", site.url + "/gone", site.url, *FAST, "--state=state", "-o", "a.jsonl")
    wait_until("the second request", lambda: "/" in site.paths)
    process.kill()
    process.wait()
    assert (lab.directory / "a.jsonl").read_text() == "yesterday\n"
    release.set()
    run(lab, "crawl", "--resume=state")
    assert sorted(item["status"] for item in read_items(lab.directory / "a.jsonl")) == [200, 404]


def test_fresh_deletes_only_a_crawls_own_folders(lab: Lab) -> None:
    for folder in ("index", "store"):
        (lab.directory / "work" / folder).mkdir(parents=True)
    write(lab, "work/index/notes.txt", "mine")
    run(lab, "crawl", Site(lab, {"/": sites.article("bees")}).url, *FAST, "--state=work", "--fresh")
    assert (lab.directory / "work/index/notes.txt").read_text() == "mine"


def test_robots_txt_beyond_its_limit_and_groups_with_only_a_preference(lab: Lab) -> None:
    rules = "User-agent: *\nContent-Usage: train-ai=n\n\nUser-agent: other\nDisallow: /\n"
    site = Site(lab, {"/": sites.article("bees"), "/robots.txt": Reply(rules, "text/plain")})
    done = run(lab, "crawl", site.url, *FAST, "--no-state")
    assert "1 page, " in done.stderr and "1 item\n" in done.stderr and "warning" not in done.stderr, (
        done.stderr
    )
    site.pages["/robots.txt"] = Reply(rules + "# padding\n" * 60_000, "text/plain")
    summary = json.loads(run(lab, "crawl", site.url, *FAST, "--no-state", "--json", "-o", "a").stdout)
    assert sites.warnings(summary) == {"robots_truncated": 1}


def test_robots_txt_and_a_refusal_are_no_success(lab: Lab) -> None:
    robots = Reply("User-agent: *\nDisallow: /private\n", "text/plain")
    site = Site(lab, {"/robots.txt": robots, "/down": Reply(status=500), "/no": Reply(status=403)})
    write(lab, "a.jsonl", "yesterday\n")
    for path, flag in (("/down", "--sitemap"), ("/no", "--changes")):
        flags = (*FAST, *NO_RETRIES, flag, f"--state=state{flag}", "-o", "a.jsonl")
        assert "output_kept" in run(lab, "crawl", site.url + path, *flags, code=1).stderr
        assert (lab.directory / "a.jsonl").read_text() == "yesterday\n", flag
