#!/usr/bin/python3
"""Crawls pages to Markdown, renders it with cmark-gfm, and compares the result with the source.

round_trip.py PATH_OF_MOCRA [--every N]

The pages are those of python3-doc and sqlite3-doc, and seeded random ones.
"""

import argparse
import functools
import json
import subprocess
import sys
import tempfile
import threading
from collections import Counter
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import quote
from xml.etree.ElementTree import ParseError

import compare
import random_pages

SITES = {"python3-doc": Path("/usr/share/doc/python3/html"), "sqlite3-doc": Path("/usr/share/doc/sqlite3")}
RANDOM_PAGES = 2000


class Handler(SimpleHTTPRequestHandler):
    extensions_map = {".html": "text/html; charset=utf-8"}

    def log_message(self, format: str, *args: object) -> None:
        pass


def crawl(mocra: str, root: Path, pages: list[Path]) -> list[tuple[Path, str, str | None]]:
    """Each page with its URL and its Markdown."""
    with (
        ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Handler, directory=root)) as server,
        tempfile.TemporaryDirectory() as directory,
    ):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        urls = [
            f"http://127.0.0.1:{server.server_port}/{quote(str(page.relative_to(root)))}" for page in pages
        ]
        Path(directory, "urls.txt").write_text("\n".join(urls) + "\n")
        flags = "--from urls.txt --depth 0 --delay 0 --robots ignore --allow-private --no-state --quiet"
        flags += " --content markdown --whole-page -o pages.jsonl"
        subprocess.run([mocra, "crawl", *flags.split()], cwd=directory, check=True)
        server.shutdown()
        with Path(directory, "pages.jsonl").open("rb") as lines:
            markdown = {item["url"]: item.get("markdown") for item in map(json.loads, lines)}
    return [(page, url, markdown.get(url)) for page, url in zip(pages, urls, strict=True)]


def check_page(
    page: Path, url: str, markdown: str | None, is_random: bool, totals: Counter[str]
) -> list[str]:
    if markdown is None:
        return ["the crawl gave no Markdown"]
    source = compare.parse(page.read_bytes().decode(errors="replace"))
    try:
        rendered = compare.render(markdown)
    except ParseError as error:
        return [f"the Markdown holds raw HTML: {error}"]
    expected = compare.structure(source, url, is_source=True)
    totals.update({name: len(values) for name, values in vars(expected).items()})
    found = compare.differences(expected, compare.structure(rendered, url, is_source=False))
    return found + (random_pages.nesting_differences(source, rendered) if is_random else [])


def check_site(mocra: str, name: str, root: Path, every: int) -> bool:
    pages = sorted(root.rglob("*.html"))[::every]
    if not pages:
        sys.exit(f"{root} has no pages; scripts/bootstrap --full installs {name}")
    totals: Counter[str] = Counter()
    failures = 0
    for page, url, markdown in crawl(mocra, root, pages):
        found = check_page(page, url, markdown, name not in SITES, totals)
        failures += bool(found)
        for difference in found:
            print(f"{name}: {page.relative_to(root)}: {difference}")
    counts = ", ".join(f"{count} {part.replace('_', ' ')}" for part, count in totals.items())
    print(f"{name}: {len(pages) - failures} of {len(pages)} pages match ({counts})", flush=True)
    return failures == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mocra", type=Path)
    parser.add_argument("--every", type=int, default=1, metavar="N", help="check only every Nth page")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        for seed in range(RANDOM_PAGES):
            Path(directory, f"seed-{seed}.html").write_bytes(random_pages.page(seed).encode())
        sites = {"random pages": Path(directory), **SITES}
        results = [check_site(str(options.mocra.resolve()), *site, options.every) for site in sites.items()]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
