"""The pages of a lost WARC part are fetched again under the current rules, and with the usual size limits."""

import io

import pytest
from Content.sites import Lab, Reply, Request, links, wait_until
from harness import site_module
from Sinks.lost_nodes import busiest, s3_sinks, start, warnings
from Sinks.s3_servers import moto
from warcio.archiveiterator import ArchiveIterator

pytestmark = [pytest.mark.slow, pytest.mark.sinks]

SIZE = 11 << 20


def test_a_refetch_skips_what_is_now_excluded_and_takes_a_large_body_whole(lab: Lab) -> None:
    requests: list[Request] = []

    def page(request: Request) -> Reply:
        requests.append(request)
        if request.path == "/large":
            return Reply(request.url.encode().ljust(SIZE), "application/zip")
        # The numbered pages keep the run going, and its parts open.
        targets = {"/": ["/members", "/large"], "/members": [f"/{number}" for number in range(40)]}
        return links(*targets.get(request.path, []))

    def count(path: str) -> int:
        return sum(request.path == path for request in requests)

    store, sites = moto(), [lab.serve(page, f"127.3.0.{number}").base_url for number in range(1, 9)]
    bucket, rules, new = store.bucket(), lab.directory / "rules.txt", lab.directory / "rules.new"
    rules.write_text("/nothing\n")
    new.write_text("/members\n")
    module = site_module("pages", *sites)
    del module["nodes"][0]["fields"]["title"]
    config = {"modules": [module], "sinks": s3_sinks(bucket, ".gz")[:1]}
    cluster = start(lab, 3, store.endpoint, config | {"frontier": {"exclude_lists": [str(rules)]}})
    run = cluster.nodes[0].dispatch("pages")
    wait_until("the pages after the files", lambda: count("/3") == len(sites))
    new.replace(rules)
    lost = busiest(cluster)
    lost.wipe()
    survivor = cluster.others(lost)[0]
    survivor.wait_for_run(run, timeout=240)

    assert count("/members") == len(sites) < count("/")
    [warning] = [each for each in warnings(survivor, run) if each["code"] == "archive_incomplete"]
    assert warning["count"] == count("/") - len(sites) and "excluded" in warning["example"]
    parts = [store.get(bucket, key) for key in store.keys(bucket, f"{run}/warc/") if key.endswith(".warc.gz")]
    whole = {
        record.rec_headers["WARC-Target-URI"]
        for record in ArchiveIterator(io.BytesIO(b"".join(parts)), check_digests="raise")
        if len(record.content_stream().read()) == SIZE
    }
    assert whole == {f"{site}/large" for site in sites}
