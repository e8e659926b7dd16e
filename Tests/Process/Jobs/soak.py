"""Operators' changes among kills, outages and replacements of nodes."""

import gzip
import os
import random
import re
import time

import pytest
from harness import wait_until
from Jobs.support import Fleet, allow_all
from Queues.brokers import NATS, Kafka
from sharding import wait_balanced
from Sinks.s3_servers import MinIO
from web import Web

DELAY_MS = 1000


class Soak:
    def __init__(self, lab, broker):
        self.random = random.Random(int(os.environ.get("MOCRA_SEED", "1")))
        self.lab, self.broker, self.store = lab, broker, MinIO(lab)
        self.web, self.bucket = Web(lab, hosts=24, pages=60), self.store.bucket()
        config = {"jobs": {"prefixes": [f"s3://{self.bucket}/"]}, "raft": {"follow_size": 0}}
        self.fleet = Fleet(lab, config, size=3, shards=6, store=self.store, broker=broker, raft=None)
        self.seeds = list(range(1, 24))
        outputs = [f"s3://{self.bucket}/items/pages.jsonl", f"s3://{self.bucket}/warc/pages.warc.gz"]
        flags = ["--delay", DELAY_MS, "--max-pages", "100000", "--rotate-time", "3s", "--detach"]
        done = self.fleet.submit(self.web.url(), *allow_all(self.web), *flags, *(f"-o={o}" for o in outputs))
        self.run = done.stdout.strip()

    def node(self):
        return self.random.choice(self.fleet.nodes)

    def change(self):
        (self.lab.directory / "more.txt").write_text(f"{self.web.url(self.seeds.pop())}\n" * 30)
        flags = ["--attach", self.run, "--from", "more.txt", "--detach"]
        wait_until("the change", lambda: self.fleet.submit(*flags, node=self.node()).returncode == 0)

    def stop(self):
        wait_until("the stop", lambda: self.node().cli("runs", self.run, "--stop"))
        self.change()

    def kill(self):
        node = self.node()
        node.kill()
        node.start()

    def replace(self):
        lost = self.node()
        lost.wipe()
        wait_balanced(self.fleet.cluster, self.fleet.cluster.others(lost))
        lost.start()

    def lose_broker(self):
        self.broker.process.terminate()
        self.broker.process.wait()
        time.sleep(6)
        self.broker.start()

    def lose_bucket(self):
        self.store.kill()
        time.sleep(6)
        self.store.start()

    def perform(self, steps):
        for step in steps:
            count = len(self.web.log)
            wait_until("more pages", lambda count=count: len(self.web.log) > count + 25, 120)
            step()
            self.fleet.cluster.wait_healthy()
            wait_balanced(self.fleet.cluster)

    def check(self):
        run = self.node().wait_for_run(self.run, timeout=300)
        assert run["figures"]["ledger"]["done"] == len(self.web.urls()), run
        assert sorted(row["url"] for row in self.store.items(self.bucket, "items/")) == self.web.urls()
        records = b"".join(map(gzip.decompress, self.store.parts(self.bucket, "warc/")[1].values()))
        assert sorted(set(re.findall(r"WARC-Target-URI: (\S+)", records.decode()))) == self.web.urls()
        assert not self.web.early_requests(DELAY_MS)


@pytest.mark.slow
@pytest.mark.cluster
def test_a_steered_job_loses_and_repeats_no_item(lab):
    soak = Soak(lab, NATS(lab))
    steps = [soak.change, soak.stop, soak.kill, soak.replace, soak.lose_broker, soak.lose_bucket]
    soak.perform(soak.random.sample(steps, len(steps)))
    soak.check()


@pytest.mark.slow
@pytest.mark.cluster
@pytest.mark.parametrize("broker", [NATS, Kafka])
def test_the_heirs_take_the_shards_of_a_lost_node(lab, broker):
    soak = Soak(lab, broker(lab))
    lost, other = soak.fleet.nodes[:2]

    def heirs():
        shards = other.get("/cluster/shards")["shards"]
        assert all(shard["heir"] != shard["node"] for shard in shards if "heir" in shard), shards
        return all("heir" in shard for shard in shards) and shards

    before = wait_until("heirs", heirs)
    wait_until("some pages", lambda: len(soak.web.log) > 200)
    lost.wipe()
    after = wait_balanced(soak.fleet.cluster, soak.fleet.nodes[1:])
    expected = [shard["heir" if shard["node"] == lost.name else "node"] for shard in before]
    assert [shard["node"] for shard in after] == expected
    soak.fleet.nodes = soak.fleet.nodes[1:]
    soak.check()
