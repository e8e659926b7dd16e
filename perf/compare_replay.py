#!/usr/bin/env python3
"""The CPU time of extracting from an archive, beside the fastest peer for each job."""

import argparse
import gzip
import json
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from pages_archive import record

PEER = Path(__file__).parent / "peers/fastwarc_replay.py"
SELECTORS = {"heading": "css:h1::text", "code": "css:div pre::text", "second": "xpath://h2/text()"}
WHOLE_PAGE = ["--content", "markdown", "--whole-page"]


class Job(NamedTuple):
    title: str
    peer: str
    flags: list[str]
    suffix: str = ".warc"


JOBS = {
    "bare": Job(
        "The whole page as Markdown alone",
        "mdream",
        [*WHOLE_PAGE, "-o", "rows.csv", "--fields", "url,markdown"],
    ),
    "whole": Job("The same with metadata, a hash and a count of links", "mdream", WHOLE_PAGE),
    "text": Job("The main content as text", "Resiliparse", ["--content", "text"]),
    "selectors": Job(
        "Three selectors", "frostwork", [f"--select={name}={text}" for name, text in SELECTORS.items()]
    ),
    "titles": Job("Titles from a `.warc.gz`", "FastWARC with frostwork", [], ".warc.gz"),
}


def seconds(command: list[str], folder: Path) -> float:
    """Returns the command's CPU time. It writes to `rows`, or to `rows.csv`."""
    (folder / "rows.csv").unlink(missing_ok=True)
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    with (folder / "rows").open("wb") as rows:
        subprocess.run(command, check=True, stdout=rows, cwd=folder)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if not any(path.stat().st_size for path in folder.glob("rows*")):
        sys.exit(f"{command[0]} wrote nothing")
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def net_seconds(command: list[str], suffix: str, folder: Path) -> float:
    """The time for all pages, less that for one tiny page."""
    net = seconds([*command, f"all{suffix}"], folder) - seconds([*command, f"one{suffix}"], folder)
    if net <= 0:
        sys.exit(f"{command[0]} found too few pages to measure; use a larger archive of HTML pages")
    return net


def peer_command(name: str, options: argparse.Namespace) -> list[str] | None:
    if JOBS[name].peer == "mdream":
        return [str(options.mdream.absolute())] if options.mdream else None
    selectors = {field: text.split(":", 1)[1] for field, text in SELECTORS.items() if name == "selectors"}
    return [str(options.python.absolute()), str(PEER), "text" if name == "text" else json.dumps(selectors)]


def write_archives(archive: Path, folder: Path) -> None:
    (folder / "all.warc.gz").symlink_to(archive.absolute())
    page = b"<title>One</title><h1>One</h1><h2>Two</h2><div><pre>three</pre></div><p>One page."
    (folder / "one.warc.gz").write_bytes(record("https://site.test/", page))
    for name in ("all", "one"):
        with gzip.open(folder / f"{name}.warc.gz") as source, (folder / f"{name}.warc").open("wb") as plain:
            shutil.copyfileobj(source, plain)


def rounds(options: argparse.Namespace) -> Iterator[tuple[Job, list[tuple[float, float]]]]:
    """Yields each job with mocra's and the peer's CPU time per page in each round, in microseconds."""
    replay = [str(options.mocra.absolute()), "replay", "--stream", "--quiet", "--keep-noindex"]
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        write_archives(options.archive, folder)
        seconds([*replay, "--warc", "all.warc"], folder)
        pages = (folder / "rows").read_bytes().count(b"\n")

        def page_us(command: list[str], job: Job) -> float:
            return net_seconds(command, job.suffix, folder) * 1e6 / pages

        for name in options.job:
            job, peer = JOBS[name], peer_command(name, options)
            if peer is None:
                print(f"{name} is left out, because it needs --mdream", file=sys.stderr)
                continue
            own = [*replay, *job.flags, "--warc"]
            yield job, [(page_us(own, job), page_us(peer, job)) for _ in range(options.rounds)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", type=Path, help="a release binary")
    parser.add_argument("python", type=Path, help="a Python that has peers/replay-requirements.txt")
    parser.add_argument("archive", type=Path, help="a .warc.gz file of HTML pages with decoded bodies")
    parser.add_argument(
        "--mdream", type=Path, metavar="PROGRAM", help="takes a .warc file, and prints each page's Markdown"
    )
    parser.add_argument("--job", nargs="+", choices=JOBS, default=list(JOBS))
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    print("| CPU per page (µs) | mocra | Peer | Ratio |\n|---|---:|---|---|")
    for job, times in rounds(options):
        own, other = (statistics.median(side) for side in zip(*times, strict=True))
        ratios = [first / second for first, second in times]
        ratio = f"{statistics.median(ratios):.2f} ({min(ratios):.2f}\N{EN DASH}{max(ratios):.2f})"
        print(f"| {job.title} | {own:,.0f} | {job.peer}: {other:,.0f} | {ratio} |", flush=True)


if __name__ == "__main__":
    main()
