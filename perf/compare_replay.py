#!/usr/bin/env python3
"""The CPU time of replaying an archive to titles and to main content, beside FastWARC with Resiliparse."""

import argparse
import json
import os
import resource
import statistics
import subprocess
import sys
from pathlib import Path

PEER = Path(__file__).parent / "peers/fastwarc_replay.py"


def run(command: list[str]) -> tuple[float, bytes]:
    """Returns the command's CPU seconds and its output."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    output = subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, output


def measure(command: list[str], field: str, startup_seconds: float = 0) -> tuple[float, int]:
    """Returns the CPU milliseconds for each page that has the field, and the number of those pages."""
    seconds, output = run(command)
    pages = sum(bool(json.loads(line).get(field)) for line in output.splitlines())
    if pages == 0 or seconds <= startup_seconds:
        sys.exit(f"{command[0]} found too few pages to measure; use a larger archive of HTML pages")
    return (seconds - startup_seconds) * 1000 / pages, pages


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", help="a release binary")
    parser.add_argument("python", help="a Python that has fastwarc and resiliparse")
    parser.add_argument("archive", help="a WARC file with decoded bodies, as mocra writes by default")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    replay = [options.mocra, "replay", "--warc", options.archive]
    for name, field, flags in (("Titles", "title", []), ("Main content", "text", ["--content", "text"])):
        peer_command = [options.python, str(PEER), field]
        ratios = []
        for _ in range(options.rounds):
            startup_seconds, _ = run([*peer_command, os.devnull])
            own, own_pages = measure([*replay, *flags], field)
            peer, peer_pages = measure([*peer_command, options.archive], field, startup_seconds)
            print(f"mocra {own:.2f} ms/page for {own_pages} pages, peer {peer:.2f} for {peer_pages}")
            ratios.append(own / peer)
        print(f"{name}: {statistics.median(ratios):.3f} x the peer ({min(ratios):.3f}-{max(ratios):.3f})")


if __name__ == "__main__":
    main()
