"""A Swift program that embeds NodeService runs with Kafka, Raft and the API."""

import os

import pytest
from harness import Cluster, Lab, merged, wait_until
from Queues.brokers import Kafka, task, wait_for_urls

pytestmark = [pytest.mark.slow, pytest.mark.queues]


def test_example_program(lab: Lab) -> None:
    assert lab.options.program, "it needs --program"
    origin, broker = lab.origin(), Kafka(lab)
    cluster = Cluster(lab, merged(broker.config, {"cache": {"backend": "raft_rocksdb"}}))
    # The harness appends `mocra run FILE`; the example takes FILE and a seed URL.
    launcher = [
        "sh",
        "-c",
        'exec "$0" "$4" "$1"',
        os.path.abspath(lab.options.program),
        origin.url(1, pages=5),
    ]
    for _ in range(3):
        cluster.add(prefix=launcher)
    first, second, _ = cluster.start().nodes

    broker.publish([task("new-pages")])
    wait_for_urls(broker, origin.urls(1, pages=5))
    [run] = wait_until("the task's run", lambda: second.runs("state=completed"))

    # The module finds every page in the replicated cache, whichever node runs it next.
    owner = cluster.named(run["node"])
    owner.stop()
    survivor = second if owner is first else first
    figures = survivor.wait_for_run(survivor.dispatch("new-pages"))["figures"]
    assert (figures["pages"], figures["items"]) == (5, 0), figures
