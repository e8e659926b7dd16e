"""A node survives a flood of tasks.

The tasks share one idempotency key, so the node does little but receive and acknowledge them. That exposes
races in the consumer, including those that only an optimized build has.
"""

import time

import pytest
from harness import Lab, merged, site_module
from Queues.brokers import NATS, NATSClient, task

pytestmark = [pytest.mark.slow, pytest.mark.release]

BACKLOG, BATCH = 300_000, 2_000


def publish(client: NATSClient, subject: str, message: bytes, count: int) -> None:
    for _ in range(count // BATCH):
        for _ in range(BATCH):
            client.send(subject, message)
        for _ in range(BATCH):
            assert b'"seq"' in client.receive()


def test_flood_of_duplicate_tasks(lab: Lab) -> None:
    broker, origin = NATS(lab), lab.origin()
    config = merged(broker.config, {"modules": [site_module("pages", origin.url(1))]})
    [node] = lab.cluster(1, config).nodes
    subject, message = f"{broker.name}.task", task("pages", idempotency_key="flood")
    node.wait_for_run(node.dispatch("pages", idempotency_key="flood"))
    published = acknowledged = 0
    deadline = time.monotonic() + lab.options.seconds
    with NATSClient(broker.port) as client:
        stream = client.stream(subject)
        while time.monotonic() < deadline:
            assert node.is_running, f"the node exited with {node.process.returncode}"
            [consumer] = client.request(f"$JS.API.CONSUMER.LIST.{stream}", b"")["consumers"]
            acknowledged = consumer["ack_floor"]["stream_seq"]
            count = min(BACKLOG - (published - acknowledged), 10 * BATCH) // BATCH * BATCH
            publish(client, subject, message, count)
            published += count
            if not count:
                time.sleep(0.2)
    assert acknowledged > 0 and len(node.runs()) == 1 and len(origin.log) == 1
    print(f"{acknowledged} of {published} tasks acknowledged")
    assert node.stop() == 11
