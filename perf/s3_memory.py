#!/usr/bin/env python3
"""Compares the peak memory of a crawl that writes its items to S3 with one that writes them to a file.

usage: s3_memory.py MOCRA [--mib 5120] [--format jsonl]

One loopback server is both the site and the bucket. It verifies and then discards what is uploaded. The file
needs as much space in TMPDIR as the items take. Exits with 1 if S3 needs more than 128 MiB of extra memory.
"""

import argparse
import hashlib
import http.server
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from typing import Any

PAGE_BYTES = 64 << 10
EXTRA_MIB_MAX = 128


class Server(http.server.ThreadingHTTPServer):
    pages = 0
    uploaded_bytes = 0
    manifest: dict[str, Any] = {}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def reply(self, status: int, body: str = "") -> None:
        self.send_response_only(status)
        self.send_header("Content-Type", "text/html")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def do_GET(self) -> None:
        page = int(self.path[1:])
        children = range(8 * page + 1, min(8 * page + 9, self.server.pages))
        links = "".join(f'<a href="/{child}">a</a>' for child in children)
        self.reply(200, f"{links}<p>{os.urandom(PAGE_BYTES // 2).hex()}</p>")

    def do_POST(self) -> None:
        self.reply(200, "<UploadId>1</UploadId>")

    def do_DELETE(self) -> None:
        self.reply(204)

    def do_PUT(self) -> None:
        length = left = int(self.headers["Content-Length"])
        digest, piece = hashlib.sha256(), b""
        while left and (piece := self.rfile.read(min(left, 1 << 20))):
            digest.update(piece)
            left -= len(piece)
        if digest.hexdigest() != self.headers["x-amz-content-sha256"]:
            return self.reply(400)
        if self.path.endswith(".manifest.json"):
            self.server.manifest = json.loads(piece)
        else:
            self.server.uploaded_bytes += length
        self.reply(200)


def peak_mib(mocra: str, server: Server, output: str) -> float:
    """Runs a persistent crawl of the whole site, and returns its peak resident memory."""
    url = f"http://127.0.0.1:{server.server_port}"
    variables = {"AWS_ENDPOINT_URL": url, "AWS_ACCESS_KEY_ID": "bench", "AWS_SECRET_ACCESS_KEY": "bench"}
    command = [mocra, "crawl", f"{url}/0", "-o", output, "--select", "text=css:p::text", "--quiet"]
    command += ["--delay", "0", "--robots", "ignore", "--allow-private", "--disk-reserve", "0"]
    started = time.monotonic()
    with tempfile.TemporaryDirectory() as directory:
        with subprocess.Popen(command, cwd=directory, env=variables) as process:
            _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(f"the crawl to {output} ended with wait status {status}")
    print(
        f"{output:28} {usage.ru_maxrss / 1024:6.0f} MiB peak, {usage.ru_utime + usage.ru_stime:6.1f} s CPU,"
        f" {time.monotonic() - started:6.1f} s"
    )
    return usage.ru_maxrss / 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("mocra", type=os.path.abspath)
    parser.add_argument("--mib", type=int, default=5120, help="size of the items")
    parser.add_argument("--format", default="jsonl", help="file extension, such as jsonl.zst or parquet")
    options = parser.parse_args()
    server = Server(("127.0.0.1", 0), Handler)
    server.pages = (options.mib << 20) // PAGE_BYTES
    threading.Thread(target=server.serve_forever, daemon=True).start()

    to_file = peak_mib(options.mocra, server, f"items.{options.format}")
    extra = peak_mib(options.mocra, server, f"s3://bench/items.{options.format}") - to_file
    manifest = server.manifest
    if (manifest.get("items"), manifest.get("bytes")) != (server.pages, server.uploaded_bytes):
        sys.exit(f"the manifest does not match {server.pages} pages and {server.uploaded_bytes} bytes")
    print(f"uploaded {server.uploaded_bytes >> 20} MiB in {len(manifest['parts'])} parts")
    print(f"extra memory: {extra:.0f} MiB (at most {EXTRA_MIB_MAX})")
    sys.exit(extra > EXTRA_MIB_MAX)


if __name__ == "__main__":
    main()
