#!/usr/bin/env python3
"""Writes the pages of scripts/training/collect-pages as a WARC file, in the layout of Common Crawl."""

import argparse
import gzip
import json
import lzma
import uuid
from pathlib import Path


def record(url: str, html: bytes) -> bytes:
    head = f"HTTP/1.1 200 OK\r\nContent-Type: text/html; charset=utf-8\r\nContent-Length: {len(html)}\r\n\r\n"
    fields = {
        "WARC-Type": "response",
        "WARC-Record-ID": f"<{uuid.uuid5(uuid.NAMESPACE_URL, url).urn}>",
        "WARC-Date": "2026-01-01T00:00:00Z",
        "WARC-Target-URI": url,
        "WARC-Identified-Payload-Type": "text/html",
        "Content-Type": "application/http; msgtype=response",
        "Content-Length": len(head) + len(html),
    }
    lines = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
    return gzip.compress(f"WARC/1.0\r\n{lines}\r\n{head}".encode() + html + b"\r\n\r\n", 1, mtime=0)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pages", type=Path, help="PAGES.jsonl.xz")
    parser.add_argument("archive", type=Path, help="the .warc.gz file to write")
    parser.add_argument("--copies", type=int, default=1, help="of each page, with distinct URLs and bodies")
    parser.add_argument("--limit", type=int, help="take only the first pages")
    parser.add_argument("--own-urls", action="store_true", help="keep each page's URL; for one copy")
    options = parser.parse_args()
    with lzma.open(options.pages) as lines:
        pages = [json.loads(line) for line in lines][: options.limit]
    with options.archive.open("wb") as archive:
        for copy in range(options.copies):
            for number, page in enumerate(pages):
                url = page["url"] if options.own_urls else f"https://site{number}.test/{copy}"
                archive.write(record(url, page["html"].encode(errors="replace") + b"<!-- %d -->" % copy))


if __name__ == "__main__":
    main()
