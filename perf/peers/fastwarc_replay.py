"""Writes the title or the main text of each HTML page in an archive: fastwarc_replay.py title|text FILE."""

import importlib
import json
import sys

# Only the benchmark's own environment has these, so the type checker cannot import them.
warc = importlib.import_module("fastwarc.warc")
html2text = importlib.import_module("resiliparse.extract.html2text")
encoding = importlib.import_module("resiliparse.parse.encoding")
html = importlib.import_module("resiliparse.parse.html")


def main(field: str, path: str) -> None:
    with open(path, "rb") as archive:
        for record in warc.ArchiveIterator(archive, record_types=warc.WarcRecordType.response):
            if record.http_content_type != "text/html":
                continue
            body = record.reader.read()
            tree = html.HTMLTree.parse_from_bytes(body, record.http_charset or encoding.detect_encoding(body))
            item = {"url": record.headers["WARC-Target-URI"], "title": tree.title}
            if field == "text":
                item["text"] = html2text.extract_plain_text(tree, main_content=True)
            print(json.dumps(item))


if __name__ == "__main__":
    main(*sys.argv[1:])
