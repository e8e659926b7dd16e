"""Three nodes share tasks while nodes are killed and wiped and the broker restarts."""

import time

import pytest
from harness import Cluster, Lab, merged, site_module, wait_until
from Queues.brokers import NATS, Broker, Kafka, items, task, wait_for_urls

pytestmark = [pytest.mark.slow, pytest.mark.queues]

PAGES = 3
HOSTS = 200


def survive_failures(lab: Lab, broker: Broker, with_raft: bool) -> None:
    count, origin = lab.options.tasks or 2_000, lab.origin()
    timeout = 240 + count
    config = merged(broker.config, {"modules": [site_module("pages", origin.url(1))]})
    cluster: Cluster | None = None
    if with_raft:
        # Three busy nodes on a small machine would keep losing the harness's short leases.
        raft = {"election_timeout_ms": 1500, "lease_ms": 10_000, "grace_ms": 2000}
        cluster = lab.cluster(3, merged(config, {"raft": raft}))
        nodes = cluster.nodes
    else:
        nodes = [lab.node(f"n{number}", config).start() for number in (1, 2, 3)]
    for node in nodes:
        wait_until(f"{node} to be ready", lambda node=node: node.get("/ready"))
    sites = [(1 + number % HOSTS, f"site{number}") for number in range(count)]

    def batch(number: int) -> None:
        """Publishes a quarter of the tasks, and returns with some of their runs in flight."""
        part = sites[number::4]
        names, before = {site for _, site in part}, len(origin.log)
        broker.publish(task("pages", origin.url(host, site, PAGES)) for host, site in part)

        def is_halfway() -> bool:
            return sum(request.site in names for request in origin.log[before:]) >= len(part) * PAGES // 2

        wait_until(f"half of batch {number}", is_halfway, timeout, interval=0.02)

    origin.delay = 0.05
    batch(0)
    nodes[0].kill()
    nodes[0].start()

    batch(1)
    victim = cluster.leader() if cluster else nodes[1]
    victim.wipe()
    victim.start()
    if cluster:
        cluster.wait_healthy(timeout)

    batch(2)
    broker.stop()
    wait_until("a node to notice", lambda: nodes[0].metric("mocra_broker_up") == 0)
    broker.start()

    batch(3)
    # This node never returns, so the others have to finish its tasks.
    survivors = nodes[:2]
    nodes[2].wipe()

    started = time.monotonic()
    wanted = [url for host, site in sites for url in origin.urls(host, site, PAGES)]
    wait_for_urls(broker, wanted, timeout, interval=2)
    for node in survivors:
        wait_until("a lag of 0", lambda node=node: node.get("/status")["queue"].get("lag") == 0, timeout)
        wait_until(f"the runs of {node}", lambda node=node: all(map(is_completed, node.runs())), timeout)
    # A run that was repeated late must not have added an item either.
    wait_for_urls(broker, wanted, timeout=0)
    assert survivors[0].get("/dlq/stats")["kinds"] == {}
    if cluster:
        assert len(survivors[0].runs()) == count
    repeated, seconds = len(items(broker)) - len(wanted), time.monotonic() - started
    print(
        f"{count} tasks, {len(wanted)} items, {repeated} repeated; done {seconds:.0f} s after the last kill"
    )


def is_completed(run: dict[str, object]) -> bool:
    return run["state"] == "completed"


def test_kafka(lab: Lab) -> None:
    survive_failures(lab, Kafka(lab), with_raft=False)


def test_nats(lab: Lab) -> None:
    survive_failures(lab, NATS(lab), with_raft=False)


def test_kafka_with_raft(lab: Lab) -> None:
    survive_failures(lab, Kafka(lab), with_raft=True)


def test_nats_with_raft(lab: Lab) -> None:
    survive_failures(lab, NATS(lab), with_raft=True)
