"""The partial manifests of a sharded run."""

import json

import pytest
from harness import Lab, wait_until
from Jobs.support import Fleet, allow_all
from Sinks.s3_servers import MinIO
from web import Web

pytestmark = [pytest.mark.slow, pytest.mark.sinks]


def test_partial_manifests_list_each_part_once_after_resumes(lab: Lab) -> None:
    store, web = MinIO(lab), Web(lab, hosts=4, pages=500)
    bucket = store.bucket()
    fleet = Fleet(lab, {"jobs": {"prefixes": [f"s3://{bucket}/"]}}, size=1, shards=2, store=store)
    outputs = [f"-o=s3://{bucket}/a.{suffix}" for suffix in ("jsonl", "warc")]
    run = fleet.submit(web.url(), *allow_all(web), *outputs, "--delay", "100", "--detach").stdout.strip()
    node = fleet.nodes[0]
    for turn in range(3):
        if turn:
            node.cli("runs", run, "--resume")
        count = len(web.log)
        wait_until("more pages", lambda count=count: len(web.log) > count + 20)
        node.cli("runs", run, "--stop")
    manifests = [json.loads(store.get(bucket, key)) for key in store.keys(bucket, partial=True)]
    parts = [key for key in store.keys(bucket) if not key.endswith(".cdxj")]
    assert len(parts) >= 6
    assert sorted(part["key"] for manifest in manifests for part in manifest["parts"]) == parts
