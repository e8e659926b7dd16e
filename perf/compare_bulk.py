#!/usr/bin/env python3
"""Listed files beside img2dataset, on a fast and a slow disk, and streaming replay beside datatrove.

Everything runs in a network namespace that has only loopback.
"""

import argparse
import contextlib
import ctypes
import fcntl
import json
import multiprocessing
import os
import random
import resource
import select
import socket
import socketserver
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import NamedTuple

HOSTS = 100
BODY = b"\xff\xd8\xff" + random.Random(1).randbytes(30_000)
SLOW_SYNCS = """#include <sys/syscall.h>
#include <unistd.h>
int fsync(int file) { usleep(5000); return syscall(SYS_fsync, file); }
int fdatasync(int file) { usleep(5000); return syscall(SYS_fdatasync, file); }"""
OUTPUTS = {"WARC": ["-o", "files.warc.gz"], "tar": ["-o", "files.tar"], "--save": ["--save", "files"]}
CRAWL = ["crawl", "--list", "--allow-private", "--delay=0", "--robots=ignore", "--disk-reserve=0", "--quiet"]
CRAWL += ["--state=state", "-o=rows.jsonl"]
IMG2DATASET = ["--output_folder=files", "--output_format=webdataset"]
IMG2DATASET += ["--disable_all_reencoding=True", "--extract_exif=False", "--enable_wandb=False"]
OFFLINE = {"NO_ALBUMENTATIONS_UPDATE": "1", "HF_HUB_OFFLINE": "1", "HF_HUB_DISABLE_TELEMETRY": "1"}
OFFLINE |= {"WANDB_MODE": "disabled", "WANDB_ERROR_REPORTING": "false", "no_proxy": "*"}
PR_SET_CHILD_SUBREAPER = 36
SIOCSIFFLAGS, IFF_UP = 0x8914, 1


class Turn(NamedTuple):
    command: list[str]
    # Counts the files or pages in the folder that the command has left.
    results: Callable[[Path], int]
    preload: str = ""


class Sample(NamedTuple):
    seconds: float
    cpu: float
    peak_mib: float
    results: int


class Images(socketserver.StreamRequestHandler):
    """Serves distinct images. `/large` is one of 1 GB."""

    disable_nagle_algorithm = True

    def handle(self) -> None:
        while request := self.rfile.readline():
            while self.rfile.readline().strip():
                pass
            body, copies = BODY + request, 33_333 if b" /large " in request else 1
            head = f"HTTP/1.1 200 OK\r\nContent-Type: image/jpeg\r\nContent-Length: {len(body) * copies}\r\n"
            self.wfile.write(head.encode() + b"\r\n" + body)
            for _ in range(copies - 1):
                self.wfile.write(body)


def serve() -> list[str]:
    """Starts a server on each of `HOSTS` loopback addresses, and returns their URLs."""
    listeners = [socket.create_server((f"127.0.7.{n + 1}", 0)) for n in range(HOSTS)]

    def accept() -> None:
        while True:
            for listener in select.select(listeners, [], [])[0]:
                threading.Thread(target=Images, args=[*listener.accept(), None], daemon=True).start()

    multiprocessing.get_context("fork").Process(target=accept, daemon=True).start()
    return ["http://{}:{}".format(*listener.getsockname()) for listener in listeners]


def run(turn: Turn, folder: Path) -> Sample:
    """Runs in a new process, which adopts the command's orphans so that their CPU time counts."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    variables = os.environ | OFFLINE | {"LD_PRELOAD": turn.preload}
    began = time.monotonic()
    done = subprocess.run(turn.command, cwd=folder, env=variables, capture_output=True, text=True)
    seconds = time.monotonic() - began
    if done.returncode:
        sys.exit(f"{' '.join(turn.command)} failed: {done.stderr[-2000:]}")
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return Sample(seconds, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024, turn.results(folder))


def measure(turns: dict[str, Turn], rounds: int, parent: Path, expected: int = 0) -> dict[str, list[Sample]]:
    """Runs each command in an empty folder, in interleaved rounds, and prints its medians."""
    samples: dict[str, list[Sample]] = {name: [] for name in turns}
    for _ in range(rounds):
        for name, turn in turns.items():
            with tempfile.TemporaryDirectory(dir=parent) as folder, ProcessPoolExecutor(1) as process:
                samples[name].append(sample := process.submit(run, turn, Path(folder)).result())
            if not sample.results or expected not in (0, sample.results):
                sys.exit(f"{name} gave only {sample.results} results")
    for name, own in samples.items():
        seconds, cpu, peak, count = map(statistics.median, zip(*own, strict=True))
        print(
            f"{name}: {count:,.0f} results, {count / seconds:,.0f}/s,"
            f" {cpu / count * 1e6:,.0f} µs of CPU each, {peak:,.0f} MiB",
            flush=True,
        )
    return samples


def print_ratio(samples: dict[str, list[Sample]], field: str, name: str, other: str) -> None:
    """A command that has run only once is compared with every round of the other."""
    if name not in samples or other not in samples:
        return
    own, theirs = ([getattr(sample, field) for sample in samples[key]] for key in (name, other))
    ratios = [value / theirs[index % len(theirs)] for index, value in enumerate(own)]
    title = {"seconds": "time", "cpu": "CPU", "peak_mib": "peak memory"}[field]
    spread = f"{statistics.median(ratios):.3f} ({min(ratios):.3f}–{max(ratios):.3f})"
    print(f"  {title} of [{name}] / [{other}]: {spread}", flush=True)


def count_rows(folder: Path, field: str) -> int:
    with (folder / "rows.jsonl").open() as lines:
        return sum(bool(json.loads(line).get(field)) for line in lines)


def saved_files(folder: Path) -> int:
    return count_rows(folder, "sha256")


def responses(folder: Path) -> int:
    return (folder / "files.cdxj").read_text().count("\n")


def texts(folder: Path) -> int:
    return count_rows(folder, "text")


def img2dataset_files(folder: Path) -> int:
    return sum(json.loads(path.read_text())["successes"] for path in folder.glob("files/*_stats.json"))


def compare_files(options: argparse.Namespace, folder: Path) -> None:
    hosts, slow, count = serve(), str(folder / "slow.so"), options.files
    subprocess.run(
        ["cc", "-shared", "-fPIC", "-xc", "-", "-o", slow], input=SLOW_SYNCS, text=True, check=True
    )
    # Half of the files have folders of their own.
    paths = (f"/{n}/2026/large/photo.jpg" if n // HOSTS % 2 else f"/images/{n}.jpg" for n in range(count))
    (folder / "urls.txt").write_text("".join(f"{hosts[n % HOSTS]}{path}\n" for n, path in enumerate(paths)))

    def crawl(mocra: str, output: str, preload: str = "", urls: str = "urls.txt") -> Turn:
        command = [mocra, *CRAWL, f"--from=../{urls}", *OUTPUTS[output]]
        return Turn(command, responses if output == "WARC" else saved_files, preload)

    def peer(urls: str) -> Turn:
        command = [f"{options.peers}/bin/img2dataset", f"--url_list=../{urls}", *IMG2DATASET]
        return Turn(command, img2dataset_files)

    turns = {name: crawl(options.mocra, name) for name in OUTPUTS}
    if options.peers:
        turns["img2dataset"] = peer("urls.txt")
    turns |= {f"{name}, slow syncs": crawl(options.mocra, name, slow) for name in OUTPUTS}
    samples = measure(turns, options.rounds, folder, count)
    if options.against:
        other = {"other build, --save, slow syncs": crawl(options.against, "--save", slow)}
        samples |= measure(other, 1, folder, count)
    print_ratio(samples, "cpu", "tar", "img2dataset")
    print_ratio(samples, "seconds", "tar, slow syncs", "WARC, slow syncs")
    print_ratio(samples, "seconds", "--save, slow syncs", "other build, --save, slow syncs")

    turns = {}
    for size in "small", "large":
        (folder / f"{size}.txt").write_text(f"{hosts[0]}/{size}")
        turns[f"tar, one {size} file"] = crawl(options.mocra, "tar", urls=f"{size}.txt")
    if options.peers:
        turns["img2dataset, one small file"] = peer("small.txt")
    measure(turns, 1, folder, 1)


def compare_replays(options: argparse.Namespace, folder: Path) -> None:
    def replay(mocra: str, archive: str, *flags: str) -> Turn:
        command = [mocra, "replay", "--quiet", "--content=text", "-o=rows.jsonl", f"--warc={archive}"]
        return Turn([*command, *flags], texts)

    turns = {
        "replay --stream": replay(options.mocra, options.archive, "--stream"),
        "replay": replay(options.mocra, options.archive),
    }
    if options.against:
        turns["other build, replay"] = replay(options.against, options.archive)
    if options.large_archive:
        turns["replay --stream, large"] = replay(options.mocra, options.large_archive, "--stream")
    if options.peers:
        script = str(Path(__file__).resolve().parent / "peers/datatrove_replay.py")
        turns["datatrove"] = Turn([f"{options.peers}/bin/python", script, options.archive], texts)
    samples = measure(turns, options.rounds, folder)
    print_ratio(samples, "cpu", "replay --stream", "datatrove")
    print_ratio(samples, "cpu", "replay --stream", "other build, replay")
    print_ratio(samples, "peak_mib", "replay --stream, large", "replay --stream")


def isolate() -> None:
    """Starts this script again in a new network namespace, and there turns loopback on."""
    if not os.environ.get("COMPARE_BULK_ISOLATED"):
        command = ["unshare", "--map-root-user", "--net", sys.executable, *sys.argv]
        os.execvpe(command[0], command, os.environ | {"COMPARE_BULK_ISOLATED": "1"})
    with socket.socket() as handle:
        fcntl.ioctl(handle, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    path = os.path.abspath
    parser.add_argument("mocra", type=path, help="a release binary")
    parser.add_argument("--against", type=path, help="another build, for a replay and one round of --save")
    parser.add_argument("--peers", type=path, help="a virtual environment with peers/bulk-requirements.txt")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--files", type=int, default=10_000, help="0 leaves the files out")
    parser.add_argument("--archive", type=path, help="a WARC file of real pages, to replay")
    parser.add_argument("--large-archive", type=path, help="a larger one, to compare the peak memory")
    options = parser.parse_args()
    isolate()
    with tempfile.TemporaryDirectory() as folder:
        if options.files:
            compare_files(options, Path(folder))
        if options.archive:
            compare_replays(options, Path(folder))


if __name__ == "__main__":
    main()
