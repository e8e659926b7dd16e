"""Checks that a cluster member finishes the work that released versions left in Raft, journals and the cache.

The data is a killed one-member cluster with its NATS server. Its Raft state is a snapshot and later entries.
"""

import fcntl
import json
import os
import shutil
import subprocess
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import RAFT_CONFIG, Lab, Node, merged, site_module, wait_until
from origin import Origin
from Queues.brokers import NATS, items, wait_for_urls

HERE = Path(__file__).resolve().parent
# URLs, the member list and the sink's name include their addresses, so these are fixed.
NETWORK, ORIGIN_PORT, RAFT_PORT, NATS_PORT = "127.77.2", 9480, 9470, 9422
HOSTS, PAGES = range(1, 7), 7
SETTINGS = {"frontier.max_pages": 9}


class Site:
    def __init__(self, lab: Lab) -> None:
        self.origin = origin = Origin(ORIGIN_PORT, NETWORK)
        lab.callback(origin.close)
        self.done = origin.urls(1, "done", 3)
        self.seeds = [origin.url(host, "half", PAGES) for host in HOSTS]
        self.half = [url for host in HOSTS for url in origin.urls(host, "half", PAGES)]
        self.paused = origin.url(1, "paused")

    def member(self, lab: Lab, broker: NATS) -> Node:
        modules = [
            site_module("done", self.done[0]),
            site_module("half", *self.seeds),
            site_module("paused", self.paused),
        ]
        config = {
            "modules": modules,
            "node": {"data_dir": lab.directory / "data"},
            "raft": {"addr": f"{NETWORK}.1:{RAFT_PORT}", "shards": 4, "snapshot_interval": 20},
            # The recorded data must not expire.
            "cache": {"ttl": 0},
            "store": {"retention": {"runs": 3_153_600_000}},
            "policy": {"overrides": [{"kind": "parse", "dlq": "always"}]},
        }
        node = lab.node("one", merged(RAFT_CONFIG, broker.config, config)).start()
        wait_until("the member to be ready", lambda: node.get("/ready"))
        return node


@pytest.fixture(scope="module", autouse=True)
def fixed_addresses() -> Iterator[None]:
    """Two checkouts take turns at the fixed addresses."""
    with open(os.open(tempfile.gettempdir() + "/mocra-cluster-data.lock", os.O_CREAT, 0o644)) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@pytest.mark.slow
@pytest.mark.record
def test_record(lab: Lab) -> None:
    """Writes VERSION/cluster.tar.xz. The binary must be that release's build."""
    if not lab.options.record:
        pytest.skip("it needs --record=VERSION")
    site, broker = Site(lab), NATS(lab, NATS_PORT)
    node = site.member(lab, broker)
    site.origin.broken.add(site.done[2])
    runs = {"done": node.dispatch("done", idempotency_key="once")}
    node.wait_for_run(runs["done"])
    node.call("PUT", "/cache/token", {"value": "before the snapshot"})
    node.call("PUT", "/config/accounts/free", {"settings": SETTINGS})
    for _ in range(25):
        node.post("/cache/count/increment", {})
    node.post("/control/pause", {"scope": "module:paused"})
    runs["paused"] = node.dispatch("paused")
    site.origin.hold("half")
    runs["half"] = node.dispatch("half")
    wait_for_urls(broker, site.done[:2] + site.seeds)
    node.kill()
    broker.process.terminate()
    broker.process.wait()
    (lab.directory / "runs.json").write_text(json.dumps(runs))
    archive = HERE / lab.options.record / "cluster.tar.xz"
    archive.parent.mkdir(exist_ok=True)
    with tarfile.open(archive, "w:xz") as tar:
        for name in ("data", "nats", "runs.json"):
            tar.add(lab.directory / name, name)


@pytest.mark.parametrize("has_local_copies", [True, False], ids=["disk", "journals"])
@pytest.mark.parametrize("archive", sorted(HERE.glob("*/cluster.tar.xz")), ids=lambda path: path.parent.name)
def test_resume(lab: Lab, archive: Path, has_local_copies: bool) -> None:
    subprocess.run(["tar", "--no-same-owner", "-xf", archive, "-C", lab.directory], check=True)
    if not has_local_copies:
        shutil.rmtree(lab.directory / "data/shard-cache")
    runs = json.loads((lab.directory / "runs.json").read_text())
    site, broker = Site(lab), NATS(lab, NATS_PORT)
    node = site.member(lab, broker)
    node.wait_for_run(runs["half"])
    assert node.dispatch("done", idempotency_key="once") == runs["done"]
    assert node.get("/cache/token")["value"] == "before the snapshot"
    assert node.post("/cache/count/increment", {})["value"] == 26
    assert "9" in json.dumps(node.get("/config/accounts/free")["settings"])
    assert node.run(runs["paused"])["paused"] == "module:paused"
    node.post("/control/resume", {"scope": "module:paused"})
    [letter] = node.get("/dlq/messages")["messages"]
    assert letter["url"] == site.done[2], letter
    node.post(f"/dlq/messages/{letter['id']}/requeue")
    wait_for_urls(broker, [*site.done, *site.half, site.paused])
    fetched = {request.url for request in site.origin.log}
    assert not fetched & {*site.done[:2], *site.seeds}, "a finished page was fetched again"
    assert len({item["_mocra_id"] for item in items(broker)}) == len(site.done) + len(site.half) + 1
