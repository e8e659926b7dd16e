"""The default run of mocra-bench, and its origin."""

import gzip
import http.client
import json
import os
import re
import signal
import subprocess

import pytest
from Bench.support import Lab, bench, free_port, measures, program, saturated_origin, saved, wait_until

SHORT = ("--loops", 1, "--rounds", 1, "--directory", ".")


def start_origin(lab: Lab, *options: str) -> str:
    command = [program(lab), "origin", "--listen", "127.0.0.2:0", *options]
    origin = lab.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
    lab.callback(origin.kill)
    return origin.stdout.readline().strip()


def get(url: str, path: str, **headers: str) -> bytes:
    connection = http.client.HTTPConnection(url.split("/")[2], timeout=60)
    connection.request(
        "GET", path, headers={name.replace("_", "-"): value for name, value in headers.items()}
    )
    return connection.getresponse().read()


def test_default_command_needs_no_other_program_and_ignores_settings(lab: Lab) -> None:
    environment = {
        "PATH": "/nonexistent",
        "MOCRA_FRONTIER__MAX_PAGES": "1",
        "http_proxy": "http://127.0.0.1:1",
    }
    options = ("--seconds", 1, "--page-kib", 16, "--pages", 2**20, "--save", "a.json")
    done = bench(lab, *SHORT, *options, env=environment)
    names = ["Titles", "WARC", "Markdown", "Markdown and WARC", "Refresh"]
    assert re.findall(r"^\[\d/5\] ([\w ]+),", done.stderr, re.M) == names
    for name in names:
        is_disturbed = re.search(rf"^\| +{name} +\|.*other programs", done.stdout, re.M)
        assert (f"\n{name}: no estimate" if is_disturbed else f"\n{name}, 1 loop: 1,048,576") in done.stdout
    assert "Limit: " in done.stdout
    assert "The estimates assume an empty store" in done.stdout
    assert [path.name for path in lab.directory.iterdir()] == ["a.json"]
    result = saved(lab, "a.json")
    assert result["versions"]["mocra"] in lab.mocra("--version").stdout
    assert result["versions"]["pages"] == "2"
    titles, warc, markdown, both, refresh = (
        {name: each["rounds"][0] for name, each in measures(result, index).items()} for index in range(5)
    )
    for index, figures in enumerate((titles, warc, markdown, both)):
        assert figures["pages_per_second"] > 0 and figures["peak_mib"] > 1
        assert 1 < figures["wire_kib_per_page"] < 8, "the pages were not compressed"
        assert measures(result, index)["pages_per_second"]["samples"][0]
        assert measures(result, index)["peak_mib"]["grows_with"] == "pages_per_second"
    assert (
        titles["output_kib_per_page"] < 1 < min(warc["output_kib_per_page"], markdown["output_kib_per_page"])
    )
    assert warc["output_kib_per_page"] > warc["wire_kib_per_page"] / 2, "the archive skipped equal bodies"
    assert both["output_kib_per_page"] > max(warc["output_kib_per_page"], markdown["output_kib_per_page"])
    assert refresh["pages_per_second"] > 0 and refresh["wire_kib_per_page"] < titles["wire_kib_per_page"] / 4


def test_origin_serves_another_process(lab: Lab) -> None:
    url = start_origin(lab, "--page-kib", "16")
    pages = [get(url, "/"), *(gzip.decompress(get(url, "/0/", Accept_Encoding="gzip")) for _ in range(40))]
    assert {len(page) for page in pages} == {16 << 10} and len(set(pages)) == len(pages)
    done = bench(lab, *SHORT, "--only", "titles", "--seconds", 0.3, "--origin", url, "--json")
    result = json.loads(done.stdout)
    assert any("Pages have 16 KiB" in note for note in result["notes"])
    committed = measures(result)["pages_per_second"]["rounds"][0] * 0.3
    assert 0 < committed <= json.loads(get(url, "/_status"))["pages"]


def test_three_pages_in_eight_come_in_brotli_if_it_is_accepted(lab: Lab) -> None:
    url = start_origin(lab, "--page-kib", "16")
    bodies = [get(url, "/", Accept_Encoding="gzip, br") for _ in range(32)]
    streams = [body for body in bodies if not body.startswith(b"\x1f\x8b")]
    pages = {subprocess.check_output(["brotli", "--decompress"], input=stream) for stream in streams}
    assert len(pages) == 12
    assert {len(page) for page in pages} == {16 << 10}
    assert get(url, "/br/gzip/", Accept_Encoding="identity", Referer="/br/").startswith(b"<!--")


def test_the_pages_of_an_archive_make_an_endless_site(lab: Lab) -> None:
    def record(body: str, status: int = 200) -> bytes:
        block = f"HTTP/1.1 {status} X\r\nContent-Type: text/html\r\n\r\n{body}"
        fields = f"WARC-Type: response\r\nWARC-Target-URI: http://a.test/\r\nContent-Length: {len(block)}"
        return f"WARC/1.1\r\n{fields}\r\n\r\n{block}\r\n\r\n".encode()

    path = lab.directory / "a.warc"
    unusable = record("gone", 404) + record("<meta name=robots content=noindex>")
    unusable += record('<meta http-equiv=refresh content="0;url=/new">')
    path.write_bytes(unusable)
    assert "no complete HTML page" in bench(lab, "--warc", path, code=2).stderr
    texts = [f"<base href=http://a.test/><p>{'text ' * count}</p>" for count in (200, 1000)]
    path.write_bytes(unusable + b"".join(map(record, texts)))
    url = start_origin(lab, "--warc", str(path))
    for text in texts * 3:
        assert text.encode() in gzip.decompress(get(url, "/", Accept_Encoding="gzip"))
    done = bench(lab, *SHORT, "--only", "titles", "--seconds", 1, "--warc", path)
    assert "3 KiB on average (2 from a WARC file)" in done.stdout


def test_a_saturated_origin_is_named_as_the_limit(lab: Lab) -> None:
    options = ("--only", "titles", "--seconds", 1, "--pages", 2**20, "--save", "a.json")
    done = bench(lab, *SHORT, *options, "--origin", saturated_origin(lab, 200))
    assert "Limit: origin. The origin's CPU was saturated" in done.stdout, done.stdout
    titles = {name: each["rounds"][0] for name, each in measures(saved(lab, "a.json")).items()}
    # 2²⁰ pages of N KiB are N GiB.
    estimate = re.search(
        r"Titles, 1 loop: 1,048,576 pages take ([\d.]+) (\w+), download ([\d.]+) GiB", done.stdout
    )
    seconds = float(estimate[1]) * {"seconds": 1, "minutes": 60, "hours": 3600, "days": 86400}[estimate[2]]
    assert abs(seconds * titles["pages_per_second"] / 2**20 - 1) < 0.01
    assert abs(float(estimate[3]) - titles["wire_kib_per_page"]) < 0.01


@pytest.mark.variants
def test_a_row_that_other_programs_disturbed_gives_no_estimate(lab: Lab) -> None:
    for _ in range(3):
        busy = lab.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"]))
        lab.callback(busy.kill)
        os.sched_setaffinity(busy.pid, {max(os.sched_getaffinity(0))})
    done = bench(lab, *SHORT, "--only", "titles", "--seconds", 1, "--page-kib", 16)
    assert "Titles: no estimate, since other programs used the cores." in done.stdout, done.stdout
    assert "pages take" not in done.stdout


def test_failures_give_no_figures(lab: Lab) -> None:
    quick = lab.directory / "fails-at-once"
    quick.write_text(
        '#!/bin/sh\nwhile [ $# -gt 0 ] && [ "$1" != -o ]; do shift; done\n'
        """[ $# -eq 0 ] || echo '{"url":"http://a.test/","status":404}' >"$2"\nexit 1\n"""
    )
    quick.chmod(0o755)
    cases = [
        (("--origin", saturated_origin(lab, 404)), 1, "failed"),
        (("--mocra", quick, "--page-kib", 16), 1, "a page failed"),
        (("--origin", f"127.0.0.1:{free_port()}"), 1, "mocra-bench origin --listen"),
        (("--origin", "127.0.0.1"), 2, "--origin"),
        (("--mocra", "/bin/false", "--page-kib", 16), 1, "exited with 1"),
        (("--loops", 100_000), 2, "--loops is 100000"),
    ]
    for options, code, mention in cases:
        done = bench(lab, *SHORT, "--seconds", 0.2, *options, code=code)
        assert mention in done.stderr and not done.stdout, done.stderr


def test_the_crawler_is_confined_and_a_signal_leaves_nothing_behind(lab: Lab) -> None:
    command = [program(lab), *map(str, SHORT), "--seconds", "600", "--page-kib", "16"]
    run = subprocess.Popen(command, cwd=lab.directory, stderr=subprocess.DEVNULL)
    lab.callback(run.kill)
    wait_until("the crawl", lambda: list(lab.directory.glob("*/items.jsonl")))
    crawler = int(subprocess.check_output(["pgrep", "--parent", str(run.pid)]))
    assert len(os.sched_getaffinity(crawler)) == 1
    run.send_signal(signal.SIGTERM)
    assert run.wait(60) == 143
    assert not list(lab.directory.iterdir()) and not os.path.exists(f"/proc/{crawler}")
