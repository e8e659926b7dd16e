"""What warcio, FastWARC and cdxj-indexer read in web archives; any digest that is wrong ends this.

usage: read_archive.py FILE…    prints one JSON object
"""
import io
import json
import sys

import fastwarc.warc
from cdxj_indexer.main import CDXJIndexer
from warcio.archiveiterator import ArchiveIterator


def by_warcio(path):
    records = []
    with open(path, "rb") as stream:
        iterator = ArchiveIterator(stream, check_digests="raise")
        for record in iterator:
            head = record.http_headers
            body = record.content_stream().read()
            if record.rec_type in ("response", "request"):
                assert record.digest_checker.passed, record.rec_headers
            records.append({
                "type": record.rec_type,
                "url": record.rec_headers.get_header("WARC-Target-URI"),
                "id": record.rec_headers.get_header("WARC-Record-ID"),
                "refersTo": record.rec_headers.get_header("WARC-Refers-To"),
                "concurrentTo": record.rec_headers.get_header("WARC-Concurrent-To"),
                "digest": record.rec_headers.get_header("WARC-Payload-Digest"),
                "status": head.get_statuscode() if head else None,
                "head": head.to_str() if head else None,
                "bytes": len(body),
            })
    return records


def by_fastwarc(path):
    count = 0
    with open(path, "rb") as stream:
        for record in fastwarc.warc.ArchiveIterator(stream, parse_http=False):
            count += 1
            assert record.verify_block_digest(), record.record_id
            if record.record_type == fastwarc.warc.WarcRecordType.response:
                record.parse_http()
                assert record.verify_payload_digest(), record.record_id
    return count


def index(path):
    lines = io.StringIO()
    with open(path, "rb") as stream:
        CDXJIndexer(lines, [path]).process_one(stream, lines, path)
    # It writes white space between the members.
    found = []
    for line in lines.getvalue().splitlines():
        key, date, text = line.split(" ", 2)
        found.append(f"{key} {date} " + json.dumps(json.loads(text), separators=(",", ":")))
    return found


records = []
counts = []
lines = []
for name in sys.argv[1:]:
    found = by_warcio(name)
    assert len(found) == by_fastwarc(name), name
    counts.append(len(found))
    records += found
    lines += index(name)
print(json.dumps({"records": records, "counts": counts, "index": lines}))
