#!/usr/bin/env python3
"""Measures the published benchmarks with given binaries, and saves each part as results/PART.json."""

import argparse
import itertools
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import clients
import compare_clients
import compare_fetch
import compare_replay
import compare_sites
import count_instructions
import origin
from headline import HERE, Json, objection
from local_site import JAVA, JOBS, SQLITE

# A series' name, and its figures of one round, by the names of their measures.
Samples = Iterator[tuple[str, dict[str, float]]]

# The title and the unit of each measure that the scripts take.
MEASURES = {
    "cpu_us_per_request": ("CPU per request", "µs"),
    "cpu_us_per_page": ("CPU per page", "µs"),
    "peak_mib": ("Peak memory", "MiB"),
    "instructions": ("Instructions", "thousands"),
}

# For each command of mocra-bench: its options, the published size, and the size for --smoke.
COMMANDS = {
    "capacity": ("", "--seconds 4", "--seconds 1 --loops 1"),
    "aged": ("--rounds 1", "--urls 1M,10M,100M", "--urls 50k --sample-pages 200"),
    "web": ("", "--seconds 30", "--seconds 3 --seeds 30 --domains 100"),
    "codec": ("--against msgpack-c", "--against msgspec", "--turns 1000"),
    "raft": ("", "--seconds 2", "--seconds 0.3"),
    "cluster": ("--only cpu", "--pages 15000", "--pages 1000"),
}
FETCH_ROWS = ("http-1k", "https-1k", "https-32k", "http2-1k", "gzip-varied")


def fetch(options: argparse.Namespace) -> Samples:
    with (
        clients.compiled("curl_multi.c", "curl", "libcurl4-openssl-dev") as curl,
        origin.origin(0, 2048) as server,
    ):
        setup = argparse.Namespace(mocra_bench=str(options.bin / "mocra-bench"), curl=curl, client_core=1)
        setup.seconds = 1 if options.smoke else 2
        rows = [row for row in compare_fetch.ROWS if row.name in FETCH_ROWS]
        for row, _ in itertools.product(rows, range(options.rounds)):
            url = server.url(row.kind, row.path)
            turns = {
                "mocra": clients.run_mocra(setup, row, url, server.ca, "batch", "ring"),
                row.peer: compare_fetch.PEERS[row.peer](setup, row, url),
            }
            for name, turn in turns.items():
                if turn["errors"]:
                    raise origin.Failure(f"{name} had failed requests in {row.name}")
                yield f"{row.title}, {name}", {"cpu_us_per_request": turn["cpu_us"]}


def client(options: argparse.Namespace) -> Samples:
    programs = dict.fromkeys(["FetchClient", "Portable"], "mocra-clients")
    programs["AsyncHTTPClient"] = "async-http-client-peer"
    with origin.origin(max(os.sched_getaffinity(0)), 64) as server:
        for protocol, kib in itertools.product(compare_clients.PROTOCOLS, compare_clients.SIZES_KIB):
            (Path(server.ca).parent / f"site/{kib}.bin").write_bytes(os.urandom(kib << 10))
            requests = 256 if options.smoke else 20_000 if kib == 1 else 5_000
            workload = [server.url(protocol, f"{kib}.bin"), server.ca, protocol, kib << 10, 64, requests]
            for _, name in itertools.product(range(options.rounds), programs):
                command = [str(word) for word in (options.clients / programs[name], name, *workload)]
                yield (
                    f"{protocol} {kib} KiB, {name}",
                    {"cpu_us_per_request": compare_clients.measure(command)},
                )


def site(options: argparse.Namespace) -> Samples:
    large = SQLITE if options.smoke else JAVA
    workloads = [(JOBS[job].title, large, job) for job in compare_sites.COMPARED]
    for title, root, job in [*workloads, ("A small site's titles", SQLITE, "titles")]:
        for turn in compare_sites.turns(options.bin / "mocra", options.python, root, job, options.rounds):
            figures = {"cpu_us_per_page": turn.cpu_us_per_page, "peak_mib": turn.peak_mib}
            yield f"{title}, {turn.crawler}", figures


def replay(options: argparse.Namespace) -> Samples:
    if not (options.archive and options.mdream):
        raise origin.Failure("it needs --archive and --mdream")
    setup = argparse.Namespace(**vars(options), mocra=options.bin / "mocra", job=list(compare_replay.JOBS))
    for job, times in compare_replay.rounds(setup):
        for own, other in times:
            yield f"{job.title}, mocra", {"cpu_us_per_page": own}
            yield f"{job.title}, {job.peer}", {"cpu_us_per_page": other}


def instructions(options: argparse.Namespace) -> Samples:
    jobs = ["titles"] if options.smoke else JOBS
    for title, count in count_instructions.counts(options.bin / "mocra", SQLITE, jobs):
        yield title, {"instructions": count / 1000}


SCRIPTS = {"site": site, "replay": replay, "instructions": instructions, "fetch": fetch, "client": client}
PARTS = [*COMMANDS, *SCRIPTS]


def bench(options: argparse.Namespace, *arguments: Any) -> Json:
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, f"{arguments[0]}.json")
        command = [options.bin / "mocra-bench", *arguments, "--save", path]
        # mocra-bench finds the peers' sources in the checkout.
        done = subprocess.run(command, cwd=HERE.parent, stdout=subprocess.PIPE, text=True)
        if done.returncode != 0:
            raise origin.Failure(f"mocra-bench exited with {done.returncode}\n{done.stdout}")
        result: Json = json.loads(path.read_text(encoding="utf-8"))
        return result


def measure(part: str, options: argparse.Namespace) -> Json:
    if part in COMMANDS:
        fixed, full, smoke = COMMANDS[part]
        size = smoke if options.smoke else full
        python = ["--python", options.python] if part == "codec" else []
        return bench(options, part, *f"--rounds {options.rounds} {fixed} {size}".split(), *python)
    # The shortest benchmark records the machine, its load and the versions.
    result = bench(options, "codec", "--turns", "1000", "--rounds", "1")
    rows: dict[str, dict[str, Json]] = {}
    for name, figures in SCRIPTS[part](options):
        for key, value in figures.items():
            title, unit = MEASURES[key]
            empty = {"name": key, "title": title, "unit": unit, "better": "lower", "rounds": []}
            rows.setdefault(name, {}).setdefault(key, empty)["rounds"].append(value)
    series = [{"name": name, "measures": list(row.values())} for name, row in rows.items()]
    # A count repeats, so it needs one round.
    parameters = {"rounds": "1" if part == "instructions" else str(options.rounds)}
    return result | {"benchmark": part, "label": part, "parameters": parameters, "series": series}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(PARTS)} (default: all)")
    parser.add_argument("--bin", type=Path, default=".build/release", help="has mocra and mocra-bench")
    parser.add_argument("--python", type=Path, default=".build/peers/bin/python", help="has the peers")
    parser.add_argument(
        "--clients", type=Path, default="perf/http-clients/.build/release", help="the build of http-clients"
    )
    parser.add_argument("--archive", type=Path, help="adds the part replay: see compare_replay.py")
    parser.add_argument("--mdream", type=Path, metavar="PROGRAM", help="for the part replay")
    parser.add_argument("--smoke", type=Path, dest="trial", metavar="DIR", help="save one tiny round in DIR")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"{min(unknown)} is not one of {', '.join(PARTS)}")
    options.bin = options.bin.absolute()
    options.smoke = options.trial is not None
    options.rounds = 1 if options.smoke else 3
    results = options.trial or HERE / "results"
    results.mkdir(parents=True, exist_ok=True)
    failed = []
    for part in options.parts or [part for part in PARTS if part != "replay" or options.archive]:
        start = time.monotonic()
        try:
            result = measure(part, options)
            if not options.smoke and (reason := objection(result)):
                raise origin.Failure(f"the result cannot be published: {reason}")
            (results / f"{part}.json").write_text(json.dumps(result) + "\n", encoding="utf-8")
            print(f"{part}: saved after {time.monotonic() - start:.0f} s", flush=True)
        except (origin.Failure, OSError, subprocess.CalledProcessError) as error:
            print(f"{part}: {error}", file=sys.stderr)
            failed.append(part)
    if not options.smoke:
        subprocess.run([sys.executable, HERE / "headline.py"], check=True)
    if failed:
        sys.exit(f"These parts failed, and keep their earlier results: {' '.join(failed)}")


if __name__ == "__main__":
    main()
