#!/usr/bin/env python3
"""Listed files into WARC, tar shards and a directory, on a fast and a slow disk, and streaming replay."""

import argparse
import multiprocessing
import os
import random
import select
import shutil
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

HOSTS = 100
BODY = b"\xff\xd8\xff" + random.Random(1).randbytes(30_000)
SLOW_SYNCS = """#include <sys/syscall.h>
#include <unistd.h>
int fsync(int file) { usleep(5000); return syscall(SYS_fsync, file); }
int fdatasync(int file) { usleep(5000); return syscall(SYS_fdatasync, file); }"""
OUTPUTS = {"WARC": ["-o", "files.warc.gz"], "tar": ["-o", "files.tar"], "--save": ["--save", "files"]}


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


def measure(command: list[str], folder: Path, preload: str = "") -> tuple[float, float, float]:
    """Runs a command in an empty folder. Returns its seconds, its CPU seconds and its peak MiB."""
    (folder := folder / "run").mkdir()
    began = time.monotonic()
    process = subprocess.Popen(command, cwd=folder, env=os.environ | {"LD_PRELOAD": preload})
    _, status, usage = os.wait4(process.pid, 0)
    seconds = time.monotonic() - began
    if status:
        sys.exit(f"{' '.join(command)} failed")
    shutil.rmtree(folder)
    return seconds, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def compare_files(mocra: str, count: int, folder: Path) -> None:
    hosts, slow = serve(), str(folder / "slow.so")
    subprocess.run(
        ["cc", "-shared", "-fPIC", "-xc", "-", "-o", slow], input=SLOW_SYNCS, text=True, check=True
    )
    # Half of the files have folders of their own.
    paths = (f"/{n}/2026/large/photo.jpg" if n // HOSTS % 2 else f"/images/{n}.jpg" for n in range(count))
    (folder / "urls.txt").write_text("".join(f"{hosts[n % HOSTS]}{path}\n" for n, path in enumerate(paths)))
    crawl = [mocra, "crawl", "--list", "--allow-private", "--delay=0", "--robots=ignore", "--disk-reserve=0"]
    crawl += ["--quiet", "--state=state", "-o=rows.jsonl"]
    for disk, preload in ("as it is", ""), ("5 ms slower", slow):
        for name, flags in OUTPUTS.items():
            seconds, cpu, _ = measure([*crawl, "--from=../urls.txt", *flags], folder, preload)
            print(
                f"{name}, syncs {disk}: {count / seconds:.0f} files/s, {cpu / count * 1e6:.0f} µs of CPU each"
            )
    for size in "small", "large":
        (folder / "one.txt").write_text(f"{hosts[0]}/{size}")
        print(
            f"tar, one {size} file: {measure([*crawl, '--from=../one.txt', '-o=a.tar'], folder)[2]:.0f} MiB"
        )


def compare_replays(mocra: str, archive: Path, folder: Path) -> None:
    replay = [mocra, "replay", "--quiet", "--content=text", "-o=/dev/null"]
    once = [f"--warc={archive.resolve()}"]
    modes = {"replay": once, "--stream": ["--stream", *once], "--stream, ten times": ["--stream", *once * 10]}
    for name, flags in modes.items():
        _, cpu, peak = measure([*replay, *flags], folder)
        print(f"{name}: {cpu:.2f} s of CPU, {peak:.0f} MiB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", type=Path, help="a release binary")
    parser.add_argument("--files", type=int, default=10_000, help="0 leaves the files out")
    parser.add_argument("--archive", type=Path, help="a WARC file of real pages, to replay")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        if options.files:
            compare_files(str(options.mocra.resolve()), options.files, Path(folder))
        if options.archive:
            compare_replays(str(options.mocra.resolve()), options.archive, Path(folder))


if __name__ == "__main__":
    main()
