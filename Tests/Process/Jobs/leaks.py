"""A node gives back what its jobs took."""

import base64
import collections
import contextlib
import itertools
import re
from pathlib import Path

import pytest
from Content.sites import Reply, Site, links
from harness import wait_until
from Jobs.support import Fleet
from Sinks.s3_servers import Gateway
from web import Web

# The outputs of a job, below its own prefix. The first goes to the node's sinks.
KINDS = [
    {},
    {"save": "OUT/files"},
    {"output": ["OUT/a.jsonl.gz", "OUT/a.csv", "OUT/a.parquet"]},
    {"output": ["OUT/a.warc.gz", "OUT/a.tar"]},
]
# These threads start on demand, up to a fixed number, and serve all runs.
POOLS = re.compile("mocra-(sink|disk|sync|encode|hash|jobs)|qos")


def held(node):
    """The numbers of its threads by name, and of its descriptors."""
    process = Path(f"/proc/{node.process.pid}")
    counts = collections.Counter(descriptors=len(list((process / "fd").iterdir())))
    for thread in (process / "task").iterdir():
        with contextlib.suppress(OSError):
            name = (thread / "comm").read_text().strip()
            counts[name] += not POOLS.search(name)
    return counts


@pytest.mark.sinks
def test_a_node_holds_no_more_after_many_jobs_than_after_a_few(lab):
    gateway = Gateway(lab)
    bucket = gateway.store.bucket()
    site = Site(lab, {"/": links("/a.pdf"), "/a.pdf": Reply(b"%PDF-1.4", "application/pdf")})
    hooks = lab.serve(lambda request: Reply())
    files = ["jsonl", "csv", "parquet", "sqlite", "warc"]
    sinks = [{"type": kind, "name": kind, "path": f"out/{{run}}.{kind}"} for kind in files]
    sinks.append({"type": "http", "url": hooks.base_url})
    config = {"jobs": {"prefixes": [f"s3://{bucket}/"]}, "politeness": {"delay_ms": 0}, "sinks": sinks}
    fleet = Fleet(lab, config, store=gateway)
    node, numbers = fleet.nodes[0], itertools.count()

    def run_jobs(count):
        for number in itertools.islice(numbers, count):
            prefix = f"s3://{bucket}/{number}"
            outputs = {
                name: value.replace("OUT", prefix)
                if isinstance(value, str)
                else [each.replace("OUT", prefix) for each in value]
                for name, value in KINDS[number % len(KINDS)].items()
            }
            run = fleet.post("/jobs", {"version": 1, "urls": [site.url], **outputs}).body["run_id"]
            wait_until("the job's end", lambda run=run: node.get(f"/runs/{run}")["state"] == "completed")

    few, many = (30, 300) if lab.options.full else (4, 20)
    run_jobs(few)
    before = held(node)
    run_jobs(many - few)

    def has_released():
        assert not (gained := held(node) - before), gained
        return True

    wait_until("the earlier threads and descriptors", has_released)
    assert len(gateway.store.keys(bucket, f"{many - 3}/files/")) == 1


def test_a_replaced_pattern_file_is_removed_unless_the_engine_began_with_it(lab):
    fleet, web = Fleet(lab, {"politeness": {"delay_ms": 1000}}), Web(lab, hosts=1, pages=900)

    def patterns(path, number):
        data = base64.b64encode(f"/takedown/{number}\n".encode()).decode()
        return {"version": 1, "exclude_from": ["upload:" + fleet.post(path, {"data": data}).body["upload"]]}

    run = fleet.post("/jobs", patterns("/jobs/uploads", 0) | {"urls": [web.url()]}).body["run_id"]
    # A run is "running" before its engine exists, and a change then starts it again.
    wait_until("the first page", lambda: fleet.nodes[0].get(f"/runs/{run}")["figures"]["pages"] > 0)
    for number in range(1, 6):
        change = {"job": patterns(f"/jobs/{run}/uploads", number)}
        assert fleet.post(f"/jobs/{run}/change", change).status == 200

    def kept():
        return {path.read_text().strip() for path in fleet.nodes[0].data.glob(f"job-lists/*/{run}/exclude*")}

    wait_until("the removal", lambda: kept() == {"/takedown/0", "/takedown/5"})
