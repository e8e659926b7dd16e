#!/usr/bin/env python3
"""Scores the main content on two public test sets, each with its own scorer.

Never train or tune on their pages, or read them: the scores would no longer say how mocra does on new pages.
"""

import argparse
import gzip
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from pages_archive import record

MODES = {"mocra": [], "mocra-precise": ["--precise"]}


def texts(mocra: Path, pages: Path, flags: list[str]) -> dict[str, str]:
    """The text of each NAME.html.gz, by name. A page without a row has an empty one."""
    paths = {path.name.removesuffix(".html.gz"): path for path in sorted(pages.glob("*.html.gz"))}
    with tempfile.NamedTemporaryFile(suffix=".warc.gz") as archive:
        for name, path in paths.items():
            archive.write(record(f"https://site.test/{name}", gzip.decompress(path.read_bytes())))
        archive.flush()
        command = [str(mocra), "replay", "--quiet", "--keep-noindex", "--content", "text", *flags]
        rows = subprocess.run([*command, "--warc", archive.name], check=True, stdout=subprocess.PIPE).stdout
    found = {row["url"].rsplit("/", 1)[1]: row.get("text") for row in map(json.loads, rows.splitlines())}
    return {name: found.get(name) or "" for name in paths}


def score_wcxb(mocra: Path, checkout: Path, folder: Path) -> None:
    for mode, flags in MODES.items():
        results = folder / f"{mode}.json"
        results.write_text(json.dumps(texts(mocra, checkout / "test/html", flags)))
        print(f"WCXB, {mode}", flush=True)
        options = ["--split", "test", "--per-type", "--results", str(results)]
        subprocess.run([sys.executable, str(checkout / "evaluate.py"), *options], check=True)


def score_zyte(mocra: Path, checkout: Path, folder: Path) -> None:
    # That scorer reads the labels and every result from its working directory.
    (folder / "ground-truth.json").symlink_to(checkout / "ground-truth.json")
    (folder / "output").mkdir()
    for mode, flags in MODES.items():
        articles = {
            name: {"articleBody": text} for name, text in texts(mocra, checkout / "html", flags).items()
        }
        (folder / f"output/{mode}.json").write_text(json.dumps(articles))
    print("Zyte's articles", flush=True)
    subprocess.run([sys.executable, str(checkout / "evaluate.py")], check=True, cwd=folder)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("mocra", type=Path)
    parser.add_argument(
        "wcxb", type=Path, help="a checkout of Murrough-Foley/web-content-extraction-benchmark"
    )
    parser.add_argument("zyte", type=Path, help="a checkout of scrapinghub/article-extraction-benchmark")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        score_wcxb(options.mocra.absolute(), options.wcxb.absolute(), Path(folder))
        score_zyte(options.mocra.absolute(), options.zyte.absolute(), Path(folder))


if __name__ == "__main__":
    main()
