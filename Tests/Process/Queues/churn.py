"""Workers join and leave while they share a backlog, and under 1 % of the tasks may run twice.

Without addresses, it starts librdkafka's mock cluster and three nats-servers. On existing brokers it creates
topics whose names start with `test-`, and leaves them there.
"""

import json
import os
import re
import time
from collections import Counter

import pytest
from harness import Lab, Node, Skip, merged, site_module, wait_until
from Queues.brokers import Kafka, Login, NATSCluster, NATSServers, task, wait_for_urls

pytestmark = [pytest.mark.slow, pytest.mark.queues]

PAGES = 2
HOSTS = 200
# Applied at even intervals to two workers. The oldest worker is the one to leave.
CHANGES = ("join", "join", "leave", "join", "leave", "leave")


def login(lab: Lab) -> Login | None:
    options = lab.options
    return Login(options.user, options.password_file, options.mechanism) if options.user else None


def check_that_partitions_stay(nodes: list[Node]) -> None:
    """A worker that gets a partition twice in a row has lost it for no reason."""
    pattern = re.compile(r"^(\S+) info reading \S+ partitions (.*)$", re.MULTILINE)
    events = sorted((at, node.name, text) for node in nodes for at, text in pattern.findall(node.log))
    assert len(events) >= len(nodes), events
    owners: dict[int, str] = {}
    for _, name, text in events:
        for partition in json.loads(text):
            assert owners.get(partition) != name, f"{name} lost partition {partition}: {events}"
            owners[partition] = name


def churn(lab: Lab, broker: Kafka | NATSServers) -> None:
    count, origin = lab.options.tasks or 2_000, lab.origin()
    timeout = 120 + count
    origin.delay = 0.5
    config = merged(broker.config, {"modules": [site_module("pages", origin.url(1))]})
    workers: list[Node] = []

    def join(number: int) -> None:
        started = [lab.node(f"n{len(lab.nodes) + 1}", config).start(wait=False) for _ in range(number)]
        workers.extend(started)
        for node in started:
            wait_until(f"partitions for {node}", lambda node=node: node.get("/status")["queue"]["partitions"])

    join(2)
    sites = [(1 + number % HOSTS, f"site{number}") for number in range(count)]
    broker.publish([task("pages", origin.url(host, site, PAGES)) for host, site in sites])
    began = time.monotonic()
    for step, change in enumerate(CHANGES, 1):
        due = count * PAGES * step // (len(CHANGES) + 2)
        wait_until(f"{due} requests", lambda due=due: len(origin.log) >= due, timeout)
        assert len(origin.log) < count * PAGES, f"the backlog ended before change {step}: raise --tasks"
        if change == "join":
            join(1)
        else:
            workers.pop(0).stop()
    wait_until("a lag of 0", lambda: workers[0].get("/status")["queue"].get("lag") == 0, timeout, interval=1)
    wait_for_urls(broker, [url for host, site in sites for url in origin.urls(host, site, PAGES)])

    requests = Counter((request.site, request.url) for request in origin.log)
    repeated = len({site for (site, _), times in requests.items() if times > 1})
    print(f"{count} tasks in {time.monotonic() - began:.0f} s, {repeated} ran twice")
    check_that_partitions_stay(lab.nodes)
    # Unlike Kafka, the mock refuses every commit during a rebalance, so a worker that leaves cannot commit.
    if not (isinstance(broker, Kafka) and broker.mock):
        assert repeated < count / 100
    errors = [line for node in lab.nodes for line in node.log.splitlines() if " error " in line.lower()]
    assert not errors, errors


def test_kafka(lab: Lab) -> None:
    churn(lab, Kafka(lab, lab.options.kafka, login(lab) if lab.options.kafka else None))


def test_kafka_4s_group_protocol(lab: Lab) -> None:
    broker = Kafka(lab)
    if not broker.mock or broker.mock.library.rd_kafka_version() < 0x020C0000:
        raise Skip("this needs the mock cluster of librdkafka 2.12 or later: set LD_LIBRARY_PATH")
    broker.group_properties = {"group.protocol": "consumer"}
    # Only the classic protocol sends JoinGroup, which is now refused with GROUP_AUTHORIZATION_FAILED.
    broker.mock.fail(11, [30] * 1000)
    churn(lab, broker)


def test_nats(lab: Lab) -> None:
    name = "test-" + os.urandom(4).hex()
    if lab.options.nats:
        return churn(lab, NATSServers(lab.options.nats, name, login(lab)))
    churn(lab, NATSServers(NATSCluster(lab, "127.0.0.1").config["channel_config"]["nats"]["url"], name))
