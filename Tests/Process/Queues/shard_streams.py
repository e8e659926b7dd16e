"""Task streams in a sharded cluster.

Run it with a Python that has msgpack.
"""

import contextlib
import itertools
import json
import time
from collections import Counter
from datetime import UTC, datetime

import pytest
from harness import STEADY_RAFT, Cluster, wait_until
from Queues.brokers import NATS, Kafka
from Queues.streams import published, reload, result, send, stream_module, verdicts
from serving import Reply
from sharding import STOPPED, sharded, wait_balanced

pytestmark = pytest.mark.queues

SHARDS = 6


def add_node(cluster):
    """Each node fetches from an address of its own, so that a server can tell them apart."""
    node = cluster.add()
    node.configure({"download_config": {"bind_address": f"127.0.3.{len(cluster.nodes)}"}})
    return node


def start_cluster(lab, broker, config=None, **stream):
    sinks = [
        {"type": broker.kind, "name": name, "topic": f"{broker.name}.{name}"} for name in ("items", "results")
    ]
    own = {"modules": [stream_module(**stream)], "sinks": sinks}
    cluster = Cluster(lab, sharded(broker, SHARDS, own, config or {}))
    for _ in range(3):
        add_node(cluster)
    wait_balanced(cluster.start())
    return cluster


def redirector(lab, clients=None):
    """Returns the URL that redirects to the one that is appended to it.

    `clients` gets the source address of the last request for each target.
    """

    def redirect(request):
        target = request.path.partition("?")[2]
        if clients is not None:
            clients[target] = request.client
        return Reply(type=None, status=302, headers={"Location": target})

    return lab.serve(redirect, "127.0.2.1").base_url + "/to?"


def wait_for_results(broker, count, timeout=60):
    def results():
        found = published(broker, "results")
        assert len({each["task_id"] for each in found}) >= count, len(found)
        return found

    return wait_until(f"{count} results", results, timeout, interval=min(3, 0.3 + count / 2_000))


def test_tasks_get_their_outcomes_from_any_node(lab):
    origin, broker, detour = lab.origin(), NATS(lab), redirector(lab)
    first, second, third = start_cluster(lab, broker, STEADY_RAFT, max_pages=4).nodes
    kinds = {
        "one": (lambda host: origin.url(host), ("completed", 1, 1)),
        "site": (lambda host: origin.url(host, pages=3), ("completed", 3, 3)),
        "moved": (lambda host: detour + origin.url(host, pages=3), ("completed", 3, 3)),
        "large": (lambda host: origin.url(host, pages=50), ("incomplete", 4, 4)),
        "gone": (lambda host: origin.url(host) + "/gone", ("failed", 1, 0)),
    }
    tasks = [
        {"id": f"{kind}-{host}", "url": url(host), "meta": {"host": host}}
        for kind, (url, _) in kinds.items()
        for host in range(1, 7)
    ]
    wanted = {task["id"]: kinds[task["id"].partition("-")[0]][1] for task in tasks}
    bad = {"id": "ftp", "url": "ftp://127.0.0.1/"}
    assert verdicts(first, [*tasks, bad]) == ["accepted"] * len(tasks) + ["refused"]
    assert verdicts(second, tasks) == ["duplicate"] * len(tasks)
    results = wait_for_results(broker, len(tasks))
    assert {each["task_id"]: (each["state"], each["pages"], each["items"]) for each in results} == wanted
    assert len(results) == len({each["_mocra_id"] for each in results}) == len(tasks)
    assert result(third, "moved-2")["task_meta"] == {"host": 2}
    assert third.request("GET", "/tasks/results/ftp?module=pages").status == 404
    counts = {name: outcome[2] for name, outcome in wanted.items() if outcome[2]}
    wait_until("the items", lambda: Counter(each["task_id"] for each in published(broker, "items")) == counts)

    message = json.dumps({"module": "pages", "id": "published", "url": origin.url(1)}).encode()
    broker.publish([message], "stream")
    wait_for_results(broker, len(tasks) + 1)
    (run,) = first.runs()
    start = datetime.fromtimestamp(time.time() + 3600, UTC).isoformat()
    waiting = [
        {"id": f"far-{n}", "url": origin.url(n), "not_before": start, "priority": n} for n in range(1, 7)
    ]
    verdicts(second, waiting)
    first.post(f"/runs/{run['id']}/cancel")
    first.wait_for_run(run["id"], "cancelled")
    cancelled = {each["task_id"] for each in published(broker, "results") if each["state"] == "cancelled"}
    assert cancelled == {each["id"] for each in waiting}
    assert (result(third, "far-1")["state"], result(third, "published")["state"]) == (
        "cancelled",
        "completed",
    )
    assert verdicts(first, tasks[:1]) == ["accepted"] and len(first.runs()) == 2


@pytest.mark.slow
def test_cancelled_tasks_get_their_results(lab):
    origin, broker = lab.origin(), NATS(lab)
    node = start_cluster(lab, broker).nodes[0]
    origin.hold("held")
    tasks = [{"id": f"held-{n}", "url": origin.url(1 + n % 8, "held", 1, 1)} for n in range(40)]
    verdicts(node, tasks)
    (run,) = wait_until("the run", node.runs)
    node.post(f"/runs/{run['id']}/cancel")
    results = wait_for_results(broker, len(tasks))
    assert {each["task_id"]: each["state"] for each in results} == {task["id"]: "cancelled" for task in tasks}


@pytest.mark.slow
def test_politeness_backlog_and_reload(lab):
    origin, broker = lab.origin(), NATS(lab)
    cluster = start_cluster(lab, broker, {"politeness": {"delay_ms": 200}}, max_backlog=2 * SHARDS)
    for number, node in enumerate(cluster.nodes):
        verdicts(node, [{"id": f"paced-{number}", "url": origin.url(1, "paced", 3)}])
    wait_for_results(broker, 3)
    times = [request.time for request in origin.requests("paced")]
    # A gap can shrink by the time that this server needs to notice a request.
    assert len(times) == 9 and times[-1] - times[0] >= 7 * 0.2, times

    origin.hold("held")
    held = [{"id": f"held-{n}", "url": origin.url(2 + n, "held", 1, 1)} for n in range(40)]
    verdicts(cluster.nodes[0], held)
    late = [{"id": f"late-{n}", "url": origin.url(2 + n)} for n in range(20)]
    assert send(cluster.nodes[1], late).status == 429
    wait_until("the metric", lambda: sum(node.metric("mocra_stream_backlog") for node in cluster.nodes) >= 40)
    origin.release("held")
    wait_until("room", lambda: verdicts(cluster.nodes[1], late))
    wait_for_results(broker, 63)

    for node in cluster.nodes:
        node.config["sinks"][0]["topic"] = f"{broker.name}.later"
        reload(node, stream_module(max_pages=1))
    wait_until("a task", lambda: verdicts(cluster.nodes[0], [{"id": "cut", "url": origin.url(1, pages=3)}]))
    assert result(cluster.nodes[2], "cut")["pages"] == 1
    wait_until("the item in the new sink", lambda: published(broker, "later"))


@pytest.mark.slow
def test_errors_open_a_breaker_and_the_run_continues(lab):
    origin, broker = lab.origin(), NATS(lab)
    module = stream_module() | {"options": {"max_errors": 2}}
    node = start_cluster(lab, broker, {"modules": [module], "limits": {"breaker_open_ms": 1_000}}).nodes[0]
    urls = [origin.url(1 + n) for n in range(10)]
    origin.broken.update(urls)
    run = send(node, [{"id": str(n), "url": url} for n, url in enumerate(urls)]).body["run_id"]
    assert {each["state"] for each in wait_for_results(broker, 10)} == {"failed"}
    assert node.run(run)["state"] == "running"


@pytest.mark.slow
def test_an_idle_run_completes_and_keeps_its_ids(lab):
    origin, broker = lab.origin(), NATS(lab)
    first, second, _ = start_cluster(lab, broker).nodes
    tasks = [{"id": str(n), "url": origin.url(1 + n)} for n in range(12)]
    run = send(first, tasks[:1]).body["run_id"]
    first.wait_for_run(run, timeout=120)
    assert result(second, "0")["state"] == "completed"
    assert verdicts(second, tasks) == ["duplicate"] + ["accepted"] * 11
    assert len(wait_for_results(broker, 12)) == 12 and len(first.runs()) == 1


def offer(cluster, broker, tasks):
    """Sends half of the tasks through the broker, and half over HTTP to the running nodes in turn."""
    broker.publish([json.dumps(task | {"module": "pages"}).encode() for task in tasks[::2]], "stream")
    nodes = itertools.cycle([node for node in cluster.nodes if node.is_running])
    for start in range(1, len(tasks), 400):
        batch = tasks[start : start + 400 : 2]
        found = wait_until("a batch", lambda batch=batch: verdicts(next(nodes), batch), timeout=120)
        assert "refused" not in found, found


def check_faults(lab, broker):
    """A lost disk, a new node and a planned stop, each while every node has unfinished tasks."""
    origin, redirected_by, count = lab.origin(), {}, lab.options.tasks or 4_000
    detour, cluster = redirector(lab, redirected_by), start_cluster(lab, broker)
    # Half of the hosts withhold their pages until a fault is over. Every third task is redirected.
    urls = [origin.url(1 + n % 50, "held" if n % 50 < 25 else "site", 1, n + 1) for n in range(count)]
    tasks = [{"id": str(n), "url": (detour if n % 3 == 0 else "") + url} for n, url in enumerate(urls)]
    parts = [slice(count * part // 5, count * (part + 1) // 5) for part in range(5)]

    @contextlib.contextmanager
    def backlog(part):
        origin.hold("held")
        offer(cluster, broker, tasks[part])
        wait_until("backlogs", lambda: all(node.metric("mocra_stream_backlog") for node in cluster.nodes))
        yield
        origin.release("held")

    stopped, lost, _ = cluster.nodes
    with backlog(parts[0]):
        lost.wipe()
        offer(cluster, broker, tasks[parts[1]])
        wait_balanced(cluster, cluster.others(lost))
    lost.start()
    cluster.wait_healthy()
    wait_balanced(cluster)
    with backlog(parts[2]):
        add_node(cluster).start()
        wait_balanced(cluster)
    with backlog(parts[3]):
        assert stopped.stop() == STOPPED
    offer(cluster, broker, tasks[parts[4]])

    wanted = {(str(n), url) for n, url in enumerate(urls)}
    results = wait_for_results(broker, count, timeout=600)
    outcomes = Counter((each["state"], each["pages"], each["items"]) for each in results)
    assert set(outcomes) == {("completed", 1, 1)}, outcomes
    assert {(each["task_id"], each["url"]) for each in results} == wanted

    def items():
        found = published(broker, "items")
        assert {(each["task_id"], each["url"]) for each in found} == wanted, len(found)
        return found

    # A repeated result or item keeps its id.
    for records in (results, wait_until("the items", items, interval=1)):
        assert len({each["_mocra_id"] for each in records}) == count
    fetched_by = {request.url: request.client for request in origin.log}
    for part in parts:
        crossed = [url for url in urls[part] if redirected_by.get(url, fetched_by[url]) != fetched_by[url]]
        assert crossed, f"no redirect among the tasks of {part} went to another node"


@pytest.mark.slow
def test_faults_on_nats(lab):
    check_faults(lab, NATS(lab))


@pytest.mark.slow
def test_faults_on_kafka(lab):
    check_faults(lab, Kafka(lab))
