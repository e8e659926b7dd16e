#!/usr/bin/env python3
"""The CPU time and memory of site crawls beside netweir (pip install netweir) and wget2."""

import argparse
import statistics
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import clients
import origin
from local_site import JAVA, JOBS, ROWS, SEED, crawl_command, served

NETWEIR = Path(__file__).resolve().parent / "peers/netweir_site.py"
COMPARED = ("titles", "fields", "markdown")
# For wget2, 8 means that the site has a broken link.
EXIT_CODES = {"mocra": [0], "netweir": [0], "wget2": [0, 8]}


class Turn(NamedTuple):
    crawler: str
    pages: set[str]
    cpu_us_per_page: float
    peak_mib: float


def crawl(root: Path, crawler: str, command: list[str]) -> Turn:
    with served(root) as site:
        # The peak that wait4 reports would be at least this script's own.
        peak_file = site.work.parent / "peak"
        measured = ["time", "--quiet", "--format=%M", f"--output={peak_file}", *site.prefix, *command]
        _, cpu_us = clients.timed(1, measured, codes=EXIT_CODES[crawler])
        peak_mib = int(peak_file.read_text(encoding="utf-8")) / 1024
        rows = None if crawler == "wget2" else (site.work / ROWS).read_bytes().count(b"\n")
    # The peer's rules give no row for the seed, and noindex can withhold a few.
    if not site.pages or (rows is not None and rows < 0.9 * len(site.pages)):
        raise origin.Failure(f"{crawler} fetched {len(site.pages)} pages of {root}, and wrote {rows} rows")
    return Turn(crawler, site.pages, cpu_us / len(site.pages), peak_mib)


def turns(mocra: Path, python: Path, root: Path, job: str, rounds: int) -> Iterator[Turn]:
    """Crawls with mocra and then with each peer that can do the job, in every round."""
    clients.require(["time", "wget2"])
    with tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
        commands = {
            "mocra": crawl_command(mocra.absolute(), JOBS[job].flags),
            "netweir": [str(python.absolute()), str(NETWEIR), job, SEED, ROWS],
        }
        if job == "titles":
            options = ["--no-config", "-q", "-r", "-l", "0", "--max-threads=8", "--delete-after"]
            commands["wget2"] = ["wget2", *options, "-P", memory, SEED]
        for _ in range(rounds):
            own, *peers = (crawl(root, crawler, command) for crawler, command in commands.items())
            for peer in peers:
                if missed := peer.pages - own.pages:
                    raise origin.Failure(
                        f"only {peer.crawler} fetched {len(missed)} pages, such as {min(missed)}"
                    )
            yield from (own, *peers)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", type=Path, help="a release binary")
    parser.add_argument("--python", type=Path, default=".build/peers/bin/python", help="one that has netweir")
    parser.add_argument("--root", type=Path, default=JAVA, help="a static site, with an index.html")
    parser.add_argument("--job", nargs="+", choices=COMPARED, default=COMPARED)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    for job in options.job:
        by_crawler: dict[str, list[Turn]] = {}
        for turn in turns(options.mocra, options.python, options.root, job, options.rounds):
            by_crawler.setdefault(turn.crawler, []).append(turn)
        print(JOBS[job].title)
        for crawler, theirs in by_crawler.items():
            cpu = statistics.median(turn.cpu_us_per_page for turn in theirs)
            peak = statistics.median(turn.peak_mib for turn in theirs)
            line = f"  {crawler:<8}{len(theirs[0].pages):>7,} pages{cpu:>7,.0f} µs per page{peak:>6.0f} MiB"
            pairs = zip(by_crawler["mocra"], theirs, strict=True)
            ratio = statistics.median(own.cpu_us_per_page / other.cpu_us_per_page for own, other in pairs)
            print(line if crawler == "mocra" else f"{line}  CPU ratio {ratio:.2f}", flush=True)


if __name__ == "__main__":
    try:
        main()
    except origin.Failure as failure:
        sys.exit(str(failure))
