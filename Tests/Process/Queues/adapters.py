"""Brokers' errors, limits and unsafe settings."""

import json
import signal
import threading

import pytest
from harness import Config, Lab, Node, Skip, merged, site_module, wait_until
from Queues.brokers import (
    NATS,
    Broker,
    Kafka,
    MockCluster,
    NATSClient,
    NATSCluster,
    NATSServers,
    task,
    wait_for_urls,
)

# Kafka's API keys.
PRODUCE, LIST_OFFSETS, OFFSET_COMMIT, FIND_COORDINATOR = 0, 2, 8, 10


def worker(lab: Lab, broker: Broker | NATSServers, config: Config | None = None, name: str = "n1") -> Node:
    modules = {"modules": [site_module("pages", "http://127.0.0.1:1/")]}
    return lab.node(name, merged(broker.config, modules, config)).start()


def wait_for_lag(node: Node, lag: int) -> None:
    wait_until(f"a lag of {lag}", lambda: node.get("/status")["queue"].get("lag") == lag)


def wait_for_log(node: Node, text: str) -> None:
    wait_until(f"{text!r} in the log", lambda: text in node.log)


def errors(node: Node) -> list[str]:
    return [line for line in node.log.splitlines() if " error " in line.lower()]


def create_stream(broker: NATS, name: str, subject: str, **settings: object) -> None:
    with broker.client() as client:
        client.request(f"$JS.API.STREAM.CREATE.{name}", {"name": name, "subjects": [subject], **settings})


def mock(lab: Lab) -> tuple[Kafka, MockCluster]:
    broker = Kafka(lab)
    if not broker.mock:
        raise Skip("only the mock cluster injects errors")
    return broker, broker.mock


def test_a_shared_stream_is_not_rescanned(lab: Lab) -> None:
    broker, count = NATS(lab), 1000
    create_stream(broker, "all", "test.>")
    with broker.client() as client:
        for _ in range(count):
            client.request("test.items", b"{}")
    node = worker(lab, broker)
    broker.publish([b"garbage"])
    (letter,) = wait_until("a dead letter", lambda: node.get("/dlq/messages")["messages"])
    node.cli("dlq", "rm", letter["id"])
    assert node.get("/dlq/messages")["messages"] == []
    with broker.client() as client:
        connections = client.request("$SYS.REQ.ACCOUNT.PING.CONNZ", b"")["data"]["connections"]
    assert 0 < sum(each["in_msgs"] for each in connections if each.get("name") == "mocra") < count
    assert len(broker.read("items")) == count


def test_nats_limits_and_unsafe_streams(lab: Lab) -> None:
    limits = "jetstream { limits { max_ack_pending: 5, max_request_batch: 2 } }"
    broker, origin = NATS(lab, settings=limits), lab.origin()
    create_stream(broker, "tasks", "test.task", storage="memory", max_age=10**12)
    broker.publish(task("pages", origin.url(1, f"site{number}")) for number in range(9))
    node = worker(lab, broker)
    wait_for_lag(node, 0)
    assert len(origin.log) == 9 and not errors(node) and "pull failed" not in node.log, node.log
    assert "use file storage" in node.log and "its limits drop old messages" in node.log


def test_a_missing_nats_permission_is_named(lab: Lab) -> None:
    user = '{ user: u, password: p, permissions: { publish: { deny: "$JS.API.CONSUMER.MSG.NEXT.>" } } }'
    node = worker(lab, NATS(lab, settings=f"authorization {{ users = [{user}] }}\nno_auth_user: u"))
    wait_for_log(node, 'Publish to "$JS.API.CONSUMER.MSG.NEXT.test_task.test"')


def test_transient_jetstream_errors_are_retried(lab: Lab) -> None:
    """The stream sends no acknowledgements, so that the test can send its own."""
    broker, origin = NATS(lab), lab.origin()
    create_stream(broker, "items", "test.items", no_ack=True)
    replies = [{"error": {"err_code": code, "description": "busy"}} for code in (10158, 10167)] + [{"seq": 1}]

    def respond(client: NATSClient) -> None:
        while replies and (words := client.input.readline().split()):
            if words[0] == b"HMSG":
                client.input.read(int(words[-1]) + 2)
                reply = json.dumps(replies.pop(0) | {"stream": "items"}, separators=(",", ":"))
                client.send(words[3].decode(), reply.encode())

    with broker.client() as client:
        client.socket.sendall(b"SUB test.items 2\r\n")
        client.request("$JS.API.INFO", b"")
        threading.Thread(target=respond, args=[client], daemon=True).start()
        node = worker(lab, broker)
        run = node.wait_for_run(node.dispatch("pages", seeds=[origin.url(1)]), timeout=25)
    assert not replies and run["starts"] == 1 and not errors(node), node.log


def test_a_stopping_worker_finishes_its_tasks(lab: Lab) -> None:
    broker, origin = NATS(lab), lab.origin()
    node = worker(lab, broker)
    wait_for_lag(node, 0)
    origin.hold("slow")
    # The last page is found only after the signal.
    broker.publish([task("pages", origin.url(1, "slow", pages=4))])
    wait_until("a request that waits", lambda: len(origin.log) > 1)
    node.signal(signal.SIGTERM)
    wait_for_log(node, "stopping")
    origin.release("slow")
    node.wait_exit()
    assert len(broker.read("items")) == 4
    with broker.client() as client:
        assert client.request("$JS.API.STREAM.INFO.test_task", b"")["state"]["messages"] == 0


def test_kafka_errors_and_exact_lag(lab: Lab) -> None:
    (broker, cluster), origin = mock(lab), lab.origin()
    # NOT_LEADER_OR_FOLLOWER, LEADER_NOT_AVAILABLE, OFFSET_NOT_AVAILABLE and OFFSET_METADATA_TOO_LARGE.
    cluster.fail(LIST_OFFSETS, [6, 5, 78] * 2)
    cluster.fail(OFFSET_COMMIT, [12])
    origin.hold("slow")
    broker.publish([task("pages", origin.url(1, "slow", pages=2))])
    broker.publish(task("pages", origin.url(2, f"site{number}")) for number in range(24))
    node = worker(lab, broker)
    wait_for_lag(node, 1)
    assert node.metric("mocra_queue_lag") == 1 and not errors(node), node.log
    origin.release("slow")
    wait_for_lag(node, 0)

    # TOPIC_AUTHORIZATION_FAILED.
    cluster.fail(PRODUCE, [29])
    node.dispatch("pages", seeds=[origin.url(3)])
    wait_for_log(node, "needs the ACL Write on the topic")


def test_the_lag_is_exact_again_after_a_refused_commit(lab: Lab) -> None:
    (broker, cluster), origin = mock(lab), lab.origin()
    # OFFSET_METADATA_TOO_LARGE.
    cluster.fail(OFFSET_COMMIT, [12])
    broker.publish([task("pages", origin.url(1))])
    node = worker(lab, broker)
    wait_for_lag(node, 0)
    origin.hold("slow")
    broker.publish([task("pages", origin.url(1, "slow", pages=2))])
    broker.publish(task("pages", origin.url(2, f"site{number}")) for number in range(36))
    # The first task and the slow one have an item each.
    wait_until("the quick tasks' items", lambda: len(broker.read("items")) >= 38)
    wait_for_lag(node, 1)
    assert not errors(node), node.log


def test_a_missing_group_acl_is_named(lab: Lab) -> None:
    broker, cluster = mock(lab)
    # GROUP_AUTHORIZATION_FAILED.
    cluster.fail(FIND_COORDINATOR, [30] * 1000)
    wait_for_log(worker(lab, broker), f"needs the ACL Read on the group {broker.name}")


@pytest.mark.slow
@pytest.mark.queues
def test_nats_elections_are_not_errors(lab: Lab) -> None:
    servers, origin = NATSCluster(lab, "127.0.0.1"), lab.origin()
    broker = NATSServers(servers.config["channel_config"]["nats"]["url"], "test")
    node = worker(lab, broker)
    wait_for_lag(node, 0)
    origin.delay = 0.3
    urls = [origin.url(1 + number % 8, f"site{number}") for number in range(120)]
    broker.publish(task("pages", url) for url in urls)
    subjects = [f"STREAM.LEADER.STEPDOWN.test_{topic}" for topic in ("task", "items", "dlq")]
    for step, subject in enumerate([*subjects, "CONSUMER.LEADER.STEPDOWN.test_task.test"], 1):
        wait_until("progress", lambda step=step: len(origin.log) >= 20 * step)
        with broker.client() as client:
            client.request(f"$JS.API.{subject}", b"")
    wait_for_lag(node, 0)
    wait_for_urls(broker, urls)
    assert not errors(node), node.log
