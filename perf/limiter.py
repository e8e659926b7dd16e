#!/usr/bin/env python3
"""Measures OriginLimiter: its rate after a stall, its isolation of origins, and its CPU time."""

import argparse
import bisect
import contextlib
import http.server
import os
import socket
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import msgspec
from compare_clients import measure, ratio
from origin import Failure, origin


@contextlib.contextmanager
def site(status: int, stall_s: float = 0) -> Iterator[tuple[str, list[float]]]:
    """A server's URL, and the times at which requests arrived. It holds those of its first `stall_s`."""
    arrivals: list[float] = []

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            arrivals.append(time.monotonic())
            time.sleep(max(0, arrivals[0] + stall_s - time.monotonic()))
            self.send_response_only(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

    class Server(http.server.ThreadingHTTPServer):
        request_queue_size = 128

    with Server(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/", arrivals
        finally:
            server.shutdown()


def run_jobs(program: str, rate: int, urls: list[str]) -> None:
    """Sends one job for each URL to examples/fetch-worker, and waits until all have a result."""
    command = [program, "--allow-private", "0", str(rate)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as worker:
        try:
            assert worker.stdout and worker.stderr
            port = int(worker.stderr.readline().split()[-1])
            with socket.create_connection(("127.0.0.1", port)) as sender:
                jobs = ({"id": n, "url": url} for n, url in enumerate(urls))
                sender.sendall(b"".join(map(msgspec.msgpack.encode, jobs)))
                for _ in urls:
                    if not (line := worker.stdout.readline()) or "failed" in line:
                        raise Failure(f"a job has no response: {line}")
        finally:
            worker.kill()


def stall(program: str) -> None:
    with site(200, stall_s=7) as (url, arrivals):
        run_jobs(program, 10, [url] * 100)
    arrivals.sort()
    most = max(bisect.bisect_left(arrivals, start + 1) - index for index, start in enumerate(arrivals))
    print(f"At a limit of 10 per second, with a stall of 7 s: at most {most} requests in one second")


def isolation(program: str) -> None:
    rates = []
    for status in (200, 429):
        with site(200) as (url, arrivals), site(status) as (other, _):
            run_jobs(program, 200, ([url] * 19 + [other]) * 100)
        rates.append((len(arrivals) - 1) / (max(arrivals) - min(arrivals)))
    print(
        f"When the origin of 1 job in 20 refuses everything, the other gets {rates[1]:.0f} requests/s "
        f"instead of {rates[0]:.0f}: {rates[1] / rates[0]:.2f}"
    )


def cpu(program: str, rounds: int) -> None:
    times: dict[str, list[float]] = {"FetchClient": [], "OriginLimiter": []}
    with origin(max(os.sched_getaffinity(0)), 64) as server:
        (Path(server.ca).parent / "site/1.bin").write_bytes(os.urandom(1024))
        workload = [server.url("http", "1.bin"), server.ca, "http", "1024", "64", "50000"]
        for index in range(rounds):
            for name in sorted(times, reverse=index % 2 == 1):
                times[name].append(measure([program, name, *workload]))
    plain, limited = times.values()
    print(
        f"CPU per request: {statistics.median(limited):.1f} µs with the limiter, "
        f"{statistics.median(plain):.1f} µs without: {ratio(limited, plain)}"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--worker", help="a build of examples/fetch-worker, for the rates")
    parser.add_argument("--client", help="a release build of the product mocra-clients, for the CPU time")
    parser.add_argument("--rounds", type=int, default=9, help="rounds of the CPU measurement")
    options = parser.parse_args()
    if not (options.worker or options.client) or options.rounds < 1:
        parser.error("give --worker or --client, and at least 1 round")
    if options.worker:
        stall(options.worker)
        isolation(options.worker)
    if options.client:
        cpu(options.client, options.rounds)


if __name__ == "__main__":
    try:
        main()
    except (Failure, OSError) as error:
        sys.exit(f"limiter.py: {error}")
