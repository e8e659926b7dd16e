"""Operators' changes among kills, outages and replacements of nodes."""

import contextlib
import gzip
import itertools
import json
import os
import random
import re
import signal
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
    def __init__(self, lab, broker, pages=60, shards=6, has_archive=True):
        self.random = random.Random(int(os.environ.get("MOCRA_SEED", "1")))
        self.lab, self.broker, self.store = lab, broker, MinIO(lab)
        self.web, self.bucket = Web(lab, hosts=24, pages=pages), self.store.bucket()
        config = {"jobs": {"prefixes": [f"s3://{self.bucket}/"]}, "raft": {"follow_size": 0}}
        self.fleet = Fleet(lab, config, size=3, shards=shards, store=self.store, broker=broker, raft=None)
        self.seeds = list(range(1, 24))
        outputs = [f"s3://{self.bucket}/items/pages.jsonl"]
        outputs += [f"s3://{self.bucket}/warc/pages.warc.gz"] * has_archive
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


class Overlaps(Soak):
    """Faults that begin and end separately. A fault is a generator, which ends it after `yield`."""

    def __init__(self, lab):
        # An archive's failures restart engines, which would hide one that is stuck.
        super().__init__(lab, NATS(lab), pages=400, shards=8, has_archive=False)
        self.free = list(self.fleet.nodes)

    @contextlib.contextmanager
    def victim(self):
        """A node that no other fault has."""
        node = self.free.pop(self.random.randrange(len(self.free)))
        yield node
        self.free.append(node)

    def restart(self):
        with self.victim() as node:
            node.stop()
            node.start()
            yield

    def crash(self):
        with self.victim() as node:
            node.kill()
            yield
            node.start()

    def freeze(self):
        with self.victim() as node:
            node.signal(signal.SIGSTOP)
            yield
            node.signal(signal.SIGCONT)

    def broker_outage(self):
        self.broker.process.terminate()
        self.broker.process.wait()
        yield
        self.broker.start()

    def bucket_outage(self):
        self.store.kill()
        yield
        self.store.start()

    def overlap(self, first, second):
        """The second fault begins and ends within the first."""
        count = len(self.web.log)
        wait_until("more pages", lambda: len(self.web.log) > count + 50, RECOVERY_SECONDS)
        with contextlib.contextmanager(first)():
            time.sleep(self.random.uniform(1, 4))
            with contextlib.contextmanager(second)():
                time.sleep(self.random.uniform(4, 8))
            # Shards can return to their nodes without the bucket, and then find its sinks in trouble.
            if first == self.bucket_outage:
                wait_balanced(self.fleet.cluster)
            time.sleep(self.random.uniform(1, 4))

    def delivered_urls(self):
        keys = [key for key in self.store.keys(self.bucket, "items/") if key.endswith(".jsonl")]
        lines = b"".join(self.store.get(self.bucket, key) for key in keys).splitlines()
        return {json.loads(line)["url"] for line in lines}


FAULTS = ["bucket_outage", "broker_outage", "restart", "crash", "freeze"]
# From the end of the last fault, until the items that waited for it are in the bucket.
RECOVERY_SECONDS = 90


@pytest.mark.slow
@pytest.mark.cluster
@pytest.mark.parametrize("first, second", list(itertools.combinations(FAULTS, 2)))
def test_a_job_recovers_by_itself_from_two_faults_at_once(lab, first, second):
    soak = Overlaps(lab)
    soak.overlap(getattr(soak, first), getattr(soak, second))
    # From here on, nothing touches a node.
    ended = time.time()

    def has_recovered():
        later = {soak.web.url(hit.host, hit.page): hit.host for hit in soak.web.log if hit.time > ended}
        return len({later[url] for url in soak.delivered_urls() & later.keys()}) == soak.web.hosts

    wait_until("a new item of every host", has_recovered, RECOVERY_SECONDS, interval=2)
    wait_until("the stop", lambda: soak.node().post(f"/runs/{soak.run}/stop"))
    figures = soak.node().wait_for_run(soak.run, "stopped", RECOVERY_SECONDS)["figures"]
    assert len(soak.delivered_urls()) == figures["ledger"]["done"]
    assert not soak.web.early_requests(DELAY_MS)
