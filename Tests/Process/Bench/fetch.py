"""mocra-bench fetch against a user's server."""

import itertools
import json
import shutil
import socket
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Callable

from Bench.support import Lab, Skip, bench, free_port, measures, saved, wait_until
from serving import Reply, Request

SHORT = ("--connections", 2, "--seconds", 0.4, "--warmup", 0, "--json")


class Server:
    """Responds to request N with the status `script(N)`. None closes the connection instead."""

    def __init__(self, lab: Lab, script: Callable[[int], int | None] = lambda _: 200) -> None:
        self.requests: list[tuple[str, str, str | None, bytes]] = []
        numbers = itertools.count()

        def respond(request: Request) -> Reply | None:
            self.requests.append((request.method, request.path, request.headers["X-Token"], request.body))
            status = script(next(numbers))
            return None if status is None else Reply(type=None, status=status)

        self.url = lab.serve(respond).base_url


def test_error_statuses_fail_the_run(lab: Lab) -> None:
    for options in (("--mode", "batch"), ("--mode", "async"), ("--rate", 50)):
        server = Server(lab, lambda number: 503 if number else 200)
        done = bench(lab, "fetch", "--url", server.url, *SHORT, *options, "--save", "a.json", code=1)
        result = json.loads(done.stdout)
        refused = len(server.requests) - 1
        assert result["statuses"] == {"200": 1, "503": refused}, result
        assert (result["errors"], result["succeeded"], result["succeeded_per_second"]) == (refused, 0, 0)
        assert f"503 × {refused}" in done.stderr
        assert "503" in saved(lab, "a.json")["failures"][0]
        assert "p99_ms" not in measures(saved(lab, "a.json"))
    server = Server(lab, lambda number: 503 if number else 200)
    held = bench(lab, "fetch", "--url", server.url, "--idle", 4, "--json", code=1)
    assert json.loads(held.stdout)["failed"] == len(server.requests) - 1


def test_errors_are_counted_by_kind_and_can_be_tolerated(lab: Lab) -> None:
    for tolerance, code in ((1, 1), (100, 0)):
        server = Server(lab, lambda number: None if number > 2 else 200)
        options = ("--rate", 20, "--max-errors", tolerance, "--connections", 1, "--seconds", 0.6)
        result = json.loads(bench(lab, "fetch", "--url", server.url, *SHORT, *options, code=code).stdout)
        assert result["error_kinds"] == {"reset": 10} and result["errors"] == 10, result


def test_method_headers_and_body_are_sent_but_not_saved(lab: Lab) -> None:
    (lab.directory / "body").write_bytes(b"\xef\xbb\xbf\0\r\n")
    cases = [
        (("--body", "private words"), "POST", b"private words"),
        (("--body-file", "body", "--method", "put", "--mode", "async"), "PUT", b"\xef\xbb\xbf\0\r\n"),
    ]
    for options, method, body in cases:
        server = Server(lab)
        bench(lab, "fetch", "--url", server.url, "-H", "X-Token: hush", *options, *SHORT, "--save", "a.json")
        assert set(server.requests) == {(method, "/", "hush", body)}
        text = (lab.directory / "a.json").read_text()
        assert "X-Token" in text and "hush" not in text and "private words" not in text


def test_a_refused_first_request_does_not_print_the_password(lab: Lab) -> None:
    url = Server(lab, lambda _: 503).url.replace("//", "//user:hush@")
    message = bench(lab, "fetch", "--url", url, code=1).stderr
    assert "status 503" in message and "hush" not in message, message


def test_lists_read_as_people_save_them(lab: Lab) -> None:
    forms = [
        ("{0}/a\n{0}/b\n", "utf-8"),
        ("# pages\r\n{0}/a \r\n\r\n{0}/b", "utf-8-sig"),
        ("name;url\r\nA;{0}/a\r\nB;{0}/b\r\n", "utf-16"),
    ]
    for text, encoding in forms:
        server = Server(lab)
        (lab.directory / "urls.csv").write_bytes(text.format(server.url).encode(encoding))
        bench(lab, "fetch", "--from", "urls.csv", "--rate", 25, *SHORT)
        # The first URL is also requested once before the run.
        assert Counter(path for _, path, _, _ in server.requests) == {"/a": 6, "/b": 5}, server.requests


def test_wrong_use_sends_nothing(lab: Lab) -> None:
    server = Server(lab)
    (lab.directory / "urls.txt").write_text(f"{server.url}/a\n")
    (lab.directory / "bad.txt").write_text(f"{server.url}/a\nhttp://[broken\n")
    (lab.directory / "empty.txt").write_text("# nothing\n")
    url = ("--url", server.url)
    cases = [
        (("--from", "bad.txt"), "line 2"),
        (("--from", "empty.txt"), "no URL"),
        (("--from", "missing.txt"), "missing.txt"),
        (("--from", "urls.txt", "--save", "urls.txt"), "not a result"),
        (("--from", "urls.txt", *url), "either"),
        ((*url, "--save", "missing/a.json"), "missing/a.json"),
        ((*url, "-H", "no colon"), "Name: value"),
        ((*url, "--method", "G T"), "method"),
        ((*url, "--body-file", "missing"), "--body-file"),
        ((*url, "--rate", "nan"), "--rate"),
        ((*url, "--rate", 5, "--against", "wrk"), "--against"),
    ]
    for arguments, mention in cases:
        assert mention in bench(lab, "fetch", *arguments, code=2).stderr, arguments
    assert not server.requests


def test_a_stall_shows_in_the_fixed_rate_p99(lab: Lab) -> None:
    def stall_once(number: int) -> int:
        if number == 50:
            time.sleep(1)  # tidy: allow sleep because the server stalls on purpose
        return 200

    server = Server(lab, stall_once)
    options = ("--rate", 200, "--connections", 1, "--seconds", 2, "--warmup", 0, "--max-errors", 100)
    result = json.loads(
        bench(lab, "fetch", "--url", server.url, *options, "--json", "--save", "a.json").stdout
    )
    # One request in 400 stalls. Those that were due behind it make up the percentile.
    assert result["latency_us"]["p99"] > 900_000, result
    assert result["statuses"]["200"] + result["error_kinds"].get("not_sent", 0) == 401
    assert max(measures(saved(lab, "a.json"))["p99_ms"]["samples"][0]) > 0


def test_requests_that_fall_behind_the_rate_are_errors(lab: Lab) -> None:
    release = threading.Event()
    lab.callback(release.set)
    server = Server(lab, lambda number: 200 if number == 0 or release.wait(60) else None)
    # No request starts after 2.2 s. The held one must outlast that, although its timeout counts from the
    # start of the loop's turn, which can precede the start of the schedule.
    options = ("--rate", 100, "--connections", 1, "--seconds", 0.2, "--warmup", 0, "--timeout", 3.5)
    result = json.loads(bench(lab, "fetch", "--url", server.url, *options, "--json", code=1).stdout)
    assert result["error_kinds"]["not_sent"] == 19 and result["errors"] == 20, result


def test_counts_agree_with_the_log_of_nginx(lab: Lab) -> None:
    nginx = shutil.which("nginx") or shutil.which("/usr/sbin/nginx")
    if not nginx:
        raise Skip("nginx is not installed: run scripts/bootstrap --test")
    port = free_port()
    statuses = (200, 302, 404, 503)
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    (lab.directory / "nginx.conf").write_text(
        "daemon off; master_process off; pid nginx.pid; events {} http { log_format plain $status;"
        + "".join(f"{kind}_temp_path {kind};" for kind in kinds)
        + f"access_log log plain; keepalive_requests 100; server {{ listen 127.0.0.1:{port};"
        + "".join(f"location /{status} {{ return {status} /; }}" for status in statuses)
        + "} }"
    )
    server = subprocess.Popen([nginx, "-p", lab.directory, "-c", "nginx.conf", "-e", "errors"])
    lab.callback(server.wait)
    lab.callback(server.kill)

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    wait_until("nginx", is_listening)
    (lab.directory / "urls").write_text("".join(f"http://127.0.0.1:{port}/{status}\n" for status in statuses))
    counted: Counter[str] = Counter()
    for options in (("--mode", "batch"), ("--mode", "async"), ("--rate", 200)):
        arguments = ("--connections", 8, "--seconds", 0.3, "--warmup", 0.1, "--json")
        result = json.loads(bench(lab, "fetch", "--from", "urls", *arguments, *options, code=1).stdout)
        assert result["errors"] == result["statuses"]["404"] + result["statuses"]["503"]
        counted.update(result["statuses"])
    server.terminate()
    server.wait()
    assert counted == Counter((lab.directory / "log").read_text().split())
