#!/usr/bin/env python3
"""Counts the instructions of a crawl of one page, and of each further URL of a site, with callgrind."""

import argparse
import re
import shutil
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

import clients
import origin
from local_site import JOBS, ROWS, SQLITE, crawl_command, served

# The crawl of one page is stopped by its limit.
LIMITED = 4


def count(mocra: Path, root: Path, flags: list[str], profile: Path | None) -> tuple[int, int]:
    """Returns the instructions and the rows of a crawl."""
    with served(root) as site:
        # valgrind cannot follow what io_uring does.
        valgrind = ["MOCRA_RING_DISABLE=all", "valgrind", "--tool=callgrind", "--callgrind-out-file=profile"]
        command = crawl_command(mocra.absolute(), ["--loops=1", *flags])
        clients.timed(1, [*site.prefix, *valgrind, *command], codes=[0, LIMITED])
        if profile:
            profile.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(site.work / "profile", profile)
        total = re.search(rb"^totals: (\d+)", (site.work / "profile").read_bytes(), re.MULTILINE)
        if total is None:
            raise origin.Failure("callgrind wrote an incomplete profile")
        return int(total[1]), (site.work / ROWS).read_bytes().count(b"\n")


def counts(
    mocra: Path, root: Path, jobs: Iterable[str], keep: Path | None = None
) -> Iterator[tuple[str, int]]:
    """Yields the title and the instructions of the start, and then of one URL in each job."""
    clients.require(["valgrind"])
    start, _ = count(mocra, root, ["--max-pages=1"], keep and keep / "start")
    yield "A crawl of one page", start
    for job in jobs:
        total, rows = count(mocra, root, JOBS[job].flags, keep and keep / job)
        if rows < 2:
            raise origin.Failure(f"{root}/index.html links to no other page")
        yield f"{JOBS[job].title}, per further URL", (total - start) // (rows - 1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", type=Path, help="a release binary")
    parser.add_argument("--root", type=Path, default=SQLITE, help="a static site, with an index.html")
    parser.add_argument("--job", nargs="*", choices=JOBS, default=JOBS, help="without any, only the start")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="save the profiles for callgrind_annotate")
    options = parser.parse_args()
    for title, instructions in counts(options.mocra, options.root, options.job, options.keep):
        print(f"{instructions:>13,}  {title}", flush=True)


if __name__ == "__main__":
    try:
        main()
    except origin.Failure as failure:
        sys.exit(str(failure))
