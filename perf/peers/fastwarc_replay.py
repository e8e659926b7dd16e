"""Writes a row for each HTML page in an archive: fastwarc_replay.py text|SELECTORS FILE.

`text` is Resiliparse's main content. SELECTORS is a JSON object of fields, which frostwork adds to the title.
"""

import importlib
import json
import sys
from collections.abc import Callable
from typing import Any

Extractor = Callable[[bytes], dict[str, Any]]


# Only the benchmark's own environment has the peers, so the type checker cannot import them.
def main_text() -> Extractor:
    extract = importlib.import_module("resiliparse.extract.html2text").extract_plain_text
    parse = importlib.import_module("resiliparse.parse.html").HTMLTree.parse_from_bytes
    return lambda body: {"text": extract(parse(body, "utf-8"), main_content=True)}


def fields(selectors: dict[str, str]) -> Extractor:
    page = importlib.import_module("frostwork").Page().field("title", "title::text")
    for name, selector in selectors.items():
        page = page.field(name, selector)
    return lambda body: page.extract(body).to_dict()


def main(job: str, path: str) -> None:
    warc = importlib.import_module("fastwarc.warc")
    extract = main_text() if job == "text" else fields(json.loads(job))
    with open(path, "rb") as archive:
        for record in warc.ArchiveIterator(archive, record_types=warc.WarcRecordType.response):
            if record.http_content_type == "text/html":
                print(json.dumps({"url": record.headers["WARC-Target-URI"], **extract(record.reader.read())}))


if __name__ == "__main__":
    main(*sys.argv[1:])
