"""One sharded crawl through many faults, while the cluster grows from 1 node to 5 and shrinks to 3.

One of those three then loses the broker for good.

Each node has its own network namespace. With NATS there are three servers. Kafka is the single broker at
MOCRA_TEST_KAFKA, whose loopback address is relayed into each namespace.
"""

import collections
import contextlib
import random
import shutil
import signal
import time

import pytest
from harness import Cluster, Lab, Node, wait_until
from namespaces import Network
from sharding import STOPPED, Kafka, NATSCluster, check_exact, sharded, wait_balanced
from web import Hit, Web

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

LEASE_SECONDS = 3
# A process that was frozen after its lease check sends the request as soon as it continues.
THAW_SECONDS = 1


class Faults:
    def __init__(self, lab: Lab) -> None:
        seed = lab.options.seed or random.randrange(1_000_000)
        print(f"  seed {seed}", flush=True)
        self.options, self.chance = lab.options, random.Random(seed)
        kafka = Kafka(lab) if lab.options.broker == "kafka" else None
        self.network = Network(lab, relayed=kafka and kafka.address)
        self.broker = kafka or NATSCluster(lab, f"{Network.SUBNET}.101")
        self.web = Web(lab, lab.options.hosts, lab.options.pages, Network.WEB)
        self.postgres = lab.postgres()
        config = {
            "modules": [self.web.module()],
            "sinks": [self.postgres.sink()],
            "politeness": {"delay_ms": lab.options.delay_ms},
            "raft": {"lease_ms": LEASE_SECONDS * 1000},
        }
        self.cluster = Cluster(lab, sharded(self.broker, lab.options.shards, config), tls=True)
        self.counts: collections.Counter[str] = collections.Counter()
        self.thaws: list[tuple[float, Node]] = []

    def add_node(self) -> Node:
        node = self.cluster.add("", *self.network.add_host()).start()
        self.cluster.wait_healthy()
        self.cluster.link_peers()
        return node

    def remove_node(self) -> None:
        node = self.chance.choice(self.cluster.nodes)
        assert node.stop() == STOPPED
        self.cluster.nodes.remove(node)
        wait_until("the removal", lambda: self.cluster.leader().cli("cluster", "remove", node.name))
        self.cluster.wait_healthy()

    def inject(self, fault: str) -> None:
        node = self.chance.choice(self.cluster.nodes)
        outage = LEASE_SECONDS + self.chance.uniform(0.5, 1.5)
        if fault == "kill":
            node.kill()
            time.sleep(self.chance.uniform(0, outage))
        elif fault == "kill and wipe":
            node.wipe()
        elif fault == "stop":
            assert node.stop() == STOPPED
        elif fault == "freeze":
            node.signal(signal.SIGSTOP)
            time.sleep(outage)
            self.thaws.append((time.time(), node))
            node.signal(signal.SIGCONT)
        elif fault == "partition":
            self.network.split([node], self.cluster.others(node))
            time.sleep(outage)
            self.network.heal()
        elif fault == "broker cut":
            self.cut_from_broker(node)
            self.network.heal()
        elif fault == "lost tail":
            self.lose_tails()
        else:
            with self.network.outside() if isinstance(self.broker, Kafka) else contextlib.nullcontext():
                self.broker.stop()
                time.sleep(self.chance.uniform(0, 2))
                self.broker.start()
        if not node.is_running and fault in ("kill", "kill and wipe", "stop"):
            node.start()
        for member in self.cluster.nodes:
            assert member.is_running, f"{member} exited by itself:\n{member.log[-2000:]}"
        self.cluster.wait_healthy()
        self.counts[fault] += 1

    def cut_from_broker(self, node: Node) -> None:
        """Returns once the other nodes have all shards."""
        if isinstance(self.broker, Kafka):
            self.network.cut_ports(node, [int(self.broker.address.rpartition(":")[2])])
        else:
            self.network.cut_ports(node, [port for port, _ in self.broker.ports])
        wait_balanced(self.cluster, self.cluster.others(node))

    def lose_tails(self) -> None:
        """All three NATS servers lose power, and with it what they wrote in the last seconds."""
        wait_balanced(self.cluster)
        servers = list(self.broker.processes.values())
        stores = [self.broker.directory / f"nats{server}" for server in self.broker.processes]
        for process in servers:
            process.send_signal(signal.SIGSTOP)
        for store in stores:
            shutil.copytree(store, store.with_suffix(".synced"))
        for process in servers:
            process.send_signal(signal.SIGCONT)
        time.sleep(3)
        for _ in stores:
            self.broker.stop()
        for store in stores:
            shutil.rmtree(store)
            store.with_suffix(".synced").rename(store)
        self.broker.start()
        # The next fault may cost a node its copies, so an idle owner must have noticed the loss too.
        time.sleep(31)
        wait_balanced(self.cluster)

    def is_after_thaw(self, hit: Hit) -> bool:
        return any(
            0 <= hit.time - at < THAW_SECONDS and hit.client == node.host
            for at, node in self.thaws
        )


def test_crawl_through_faults(lab: Lab) -> None:
    test, options = Faults(lab), lab.options
    cluster, web, total = test.cluster, test.web, options.hosts * options.pages
    run = test.add_node().dispatch("pages")
    wait_until("the first fetches", lambda: web.log)
    for _ in range(2):
        test.add_node()
    faults = ["kill", "kill and wipe", "stop", "freeze", "broker restart", "partition", "broker cut"]
    first = faults + ["lost tail"] * (options.broker == "nats")
    for number in range(options.faults):
        if number in (options.faults // 4, options.faults // 4 + 1):
            test.add_node()
        before = len(web.log)
        assert len({hit[1:3] for hit in web.log}) < total - 100, "the crawl is too short: raise --pages"
        wait_until(f"fetches before fault {number}", lambda n=before: len(web.log) > n + 10, timeout=120)
        test.inject(first[number] if number < len(first) else test.chance.choice(faults))
        if number % 10 == 9:
            print(f"  {number + 1} faults, {len(web.log)} requests", flush=True)
    while len(cluster.nodes) > 3:
        test.remove_node()
    assert len({hit[1:3] for hit in web.log}) < total, "the crawl ended before the faults: raise --delay-ms"
    wait_balanced(cluster)
    test.cut_from_broker(cluster.nodes[-1])
    finished = cluster.nodes[0].wait_for_run(run, timeout=300 + options.pages * options.delay_ms / 1000)
    check_exact(finished, web, test.postgres)
    early = web.early_requests(options.delay_ms)
    unexplained = [pair for pair in early if not any(map(test.is_after_thaw, pair))]
    assert not unexplained, f"{len(unexplained)} early requests: {unexplained[:5]}"
    print(f"  faults: {dict(test.counts)}; {cluster.nodes[0].status()['handovers']} handovers")
    print(f"  {total} pages, {len(web.log)} requests, {len(early)} early ones from a frozen process")
