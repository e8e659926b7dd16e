"""Task streams.

Run it with a Python that has msgpack.
"""

import json
import random
import re
import threading
import time
import tomllib
from collections import Counter
from pathlib import Path

import msgpack
import pytest
from harness import Cluster, Unreachable, merged, site_module, wait_until
from Queues.brokers import NATS, Kafka

pytestmark = pytest.mark.queues

GUIDE = Path(__file__).resolve().parents[3] / "docs/guides/streams.md"


def stream_module(name="pages", **stream):
    module = site_module(name, stream={"results": "results", **stream}, sinks=["items"])
    del module["start"]
    return module


def stream_node(lab, config=None, name="node", **stream):
    sinks = [
        {"type": "jsonl", "name": each, "path": lab.directory / name / "{run}" / f"{each}.jsonl"}
        for each in ("items", "results")
    ]
    return lab.node(name, merged({"modules": [stream_module(**stream)], "sinks": sinks}, config))


def ready(node):
    node.start()
    wait_until(f"{node} to be ready", lambda: node.get("/ready"))
    return node


def reload(node, *modules):
    node.configure({"modules": list(modules)})
    node.write_config()
    node.post("/control/reload")


def lines(lab, sink):
    """The complete lines of all runs' files."""
    texts = [path.read_text() for path in lab.directory.glob(f"*/*/{sink}*.jsonl")]
    return [json.loads(line) for text in texts for line in text.split("\n")[:-1]]


def wait_for_results(lab, count, timeout=60):
    def results():
        found = lines(lab, "results")
        assert len(found) >= count, len(found)
        return found

    return wait_until(f"{count} results", results, timeout, interval=min(2, 0.1 + count / 50_000))


def send(node, tasks, headers=None, **fields):
    return node.request("POST", "/tasks/batch", {"module": "pages", "tasks": tasks, **fields}, headers)


def verdicts(node, tasks, headers=None):
    response = send(node, tasks, headers)
    assert response.status == 202, response.body
    return [each["verdict"] for each in response.body["tasks"]]


def result(node, task, headers=None):
    def ended():
        found = node.call("GET", f"/tasks/results/{task}?module=pages", None, headers)
        assert found["state"] != "pending", found
        return found

    return wait_until(f"the result of {task}", ended)


def test_every_task_gets_an_outcome(lab):
    origin, node = lab.origin(), ready(stream_node(lab, max_pages=4))
    meta = {"sku": "a\"b\n", "tags": [1, None, {"x": 1.5}]}
    origin.broken |= {origin.url(1, "broken"), origin.url(1, "partly", 3, 2)}
    tasks = [
        {"id": "one", "url": origin.url(1), "meta": meta},
        {"id": "site", "url": origin.url(2, pages=3)},
        {"id": "large", "url": origin.url(2, pages=50)},
        {"id": "broken", "url": origin.url(1, "broken")},
        {"id": "partly", "url": origin.url(1, "partly", 3)},
        {"id": "gone", "url": origin.url(1) + "/gone"},
        {"id": "one", "url": origin.url(3)},
        {"id": "ftp", "url": "ftp://127.0.0.1/"},
        {"id": "typo", "ulr": origin.url(1)},
        "text",
        {"url": origin.url(1)},
    ]
    answer = send(node, tasks).body["tasks"]
    wanted = ["accepted"] * 6 + ["duplicate"] + ["refused"] * 3 + ["accepted"]
    assert [each["verdict"] for each in answer] == wanted, answer
    assert "ulr" in answer[8]["reason"], answer

    results = {each["task_id"]: each for each in wait_for_results(lab, 7)}
    outcomes = {name: (each["state"], each["pages"], each["items"]) for name, each in results.items()}
    assert outcomes == {
        "one": ("completed", 1, 1),
        "site": ("completed", 3, 3),
        "large": ("incomplete", 4, 4),
        "broken": ("failed", 1, 0),
        "partly": ("incomplete", 3, 2),
        "gone": ("failed", 1, 0),
        answer[10]["id"]: ("completed", 1, 1),
    }, results
    assert results["large"]["warnings"] == ["task_page_limit"] and results["gone"]["status"] == 404
    assert result(node, "one") == results["one"]
    assert node.request("GET", "/tasks/results/ftp?module=pages").status == 404

    wait_until("the items", lambda: len(lines(lab, "items")) == 11)
    items = lines(lab, "items")
    assert Counter(each["task_id"] for each in items) == {k: v[2] for k, v in outcomes.items() if v[2]}
    assert [each["task_meta"] for each in items if each["task_id"] == "one"] == [meta]
    letters = {each["task_id"]: each["id"] for each in node.get("/dlq/messages")["messages"]}
    assert {"broken", "partly"} <= set(letters), letters

    origin.broken.clear()
    node.post(f"/dlq/messages/{letters['broken']}/requeue")
    wait_until("the superseding result", lambda: result(node, "broken")["state"] == "completed")
    assert len(node.runs()) == 1


def test_a_repeated_id_is_one_task_within_the_retention(lab):
    origin, node = lab.origin(), ready(stream_node(lab))
    first, second = ({"id": name, "url": origin.url(1)} for name in ("first", "second"))
    assert verdicts(node, [first]) == ["accepted"]
    result(node, "first")
    node.kill()
    assert verdicts(ready(node), [first, second]) == ["duplicate", "accepted"]
    assert len(wait_for_results(lab, 2)) == 2 == len(origin.log)

    reload(node, stream_module(retention_secs=1))
    wait_until("the id to expire", lambda: verdicts(node, [first]) == ["accepted"])
    assert len(wait_for_results(lab, 3)) == 3 == len(origin.log)


def test_a_full_backlog_refuses_batches_and_a_slow_host_holds_up_no_other(lab):
    origin, node = lab.origin(), ready(stream_node(lab, max_backlog=30))
    origin.hold("slow")
    slow = [{"id": f"slow-{n}", "url": origin.url(1, "slow", 1, n + 1)} for n in range(30)]
    verdicts(node, slow[:29])
    verdicts(node, [{"id": "quick", "url": origin.url(2)}])
    assert result(node, "quick")["state"] == "completed"
    assert node.get("/tasks/results/slow-0?module=pages")["state"] == "pending"
    verdicts(node, slow[29:])
    assert verdicts(node, [{"id": "other", "url": origin.url(2)}]) == ["accepted"]
    assert result(node, "other")["state"] == "completed"
    late = [{"id": "late", "url": origin.url(1)}]
    refused = send(node, late)
    assert (refused.status, refused.headers["Retry-After"]) == (429, "1"), refused.body
    wait_until("the backlog's metrics", lambda: node.metric("mocra_stream_backlog") == 30)
    wait_until("the backlog's age", lambda: node.metric("mocra_stream_backlog_age_seconds"))
    origin.release("slow")
    wait_until("room", lambda: verdicts(node, late) == ["accepted"])
    assert len(wait_for_results(lab, 33)) == 33


def test_errors_open_a_breaker_and_lose_no_task(lab):
    module = stream_module() | {"options": {"max_errors": 2}}
    config = {"modules": [module], "limits": {"breaker_open_ms": 600_000}}
    origin, node = lab.origin(), ready(stream_node(lab, config))
    origin.delay = 0.05
    urls = [origin.url(1 + n % 2, "site", 1, n) for n in range(40)]
    origin.broken.update(urls)
    run = send(node, [{"id": str(n), "url": url} for n, url in enumerate(urls)]).body["run_id"]
    wait_until("the breaker", lambda: "circuit breaker" in node.run(run).get("waits_for", ""))
    assert send(node, [{"url": urls[0]}]).status == 503
    origin.broken.clear()
    node.call("PUT", "/control/readiness/module:pages", {"state": "ready"})
    states = Counter(each["state"] for each in wait_for_results(lab, 40))
    assert states.total() == 40 and states["failed"] >= 2 and states["completed"] > 0, states


def test_a_stream_that_a_reload_removes_keeps_its_tasks(lab):
    origin, node = lab.origin(), ready(stream_node(lab, {"politeness": {"delay_ms": 200}}))
    run = send(node, [{"url": origin.url(1, "site", 1, n)} for n in range(10)]).body["run_id"]
    reload(node, site_module("pages", origin.url(2), sinks=["items"], cron="0 0 29 2 *"))
    wait_until("the run to wait", lambda: "no longer takes a stream" in node.run(run).get("waits_for", ""))
    reload(node, stream_module())
    assert len(wait_for_results(lab, 10)) == 10


def test_ordinary_runs_leave_the_results_alone(lab):
    url = lab.origin().url(1)
    modules = [stream_module() | {"start": [url]}, site_module("plain", url, cron="0 0 29 2 *")]
    node = ready(stream_node(lab, {"modules": modules}))
    for module in ("pages", "plain"):
        node.wait_for_run(node.dispatch(module))
    assert (len(lines(lab, "items")), lines(lab, "results")) == (2, [])


def test_accounts_have_their_own_ids(lab):
    keys = lab.directory / "keys"
    keys.touch(0o600)
    keys.write_text("acme-key accounts=acme\nzeta-key accounts=zeta\n")
    origin, node = lab.origin(), ready(stream_node(lab, {"api": {"api_key_file": keys}}))
    acme, zeta = ({"Authorization": f"Bearer {name}-key"} for name in ("acme", "zeta"))
    verdicts(node, [{"id": "1", "url": origin.url(1, "secret")}], acme)
    assert result(node, "1", acme)["url"] == origin.url(1, "secret")
    assert node.request("GET", "/tasks/results/1?module=pages", None, zeta).status == 404
    assert node.request("GET", "/tasks/results/1?module=pages&account=acme", None, zeta).status == 403
    assert send(node, [], zeta, account="acme").status == 403
    assert verdicts(node, [{"id": "1", "url": origin.url(1)}], zeta) == ["accepted"]
    assert result(node, "1", zeta)["url"] == origin.url(1)


def test_bad_requests_and_configurations(lab):
    url = lab.origin().url(1)
    node = ready(stream_node(lab, {"modules": [stream_module(), site_module("plain", url)]}))
    statuses = [send(node, [{"url": url}], module=name).status for name in ("plain", "missing")]
    assert statuses == [409, 404]
    assert send(node, [{}] * 10_001).status == 413 and send(node, {}).status == 400
    large = [{"id": "x" * 513}, {"meta": {"a": "x" * 20_000}}, {"meta": 1}]
    assert verdicts(node, [each | {"url": url} for each in large]) == ["refused"] * 3

    node.stop()
    node.configure({"modules": [stream_module(results="typo")]})
    assert "typo" in lab.mocra("config", "check", node.write_config(), check=False).stderr
    node.configure({"modules": [stream_module()]})
    done = lab.mocra("crawl", "--module", node.write_config(), "--no-state", check=False)
    assert "use mocra run" in done.stderr, done.stderr
    done = lab.mocra("config", "check", Cluster(lab).enroll(node).write_config(), check=False)
    assert done.returncode != 0 and "stream" in done.stderr, done.stderr


def test_kills(lab):
    count, kills = (200_000, 50) if lab.options.full else (1_000, 3)
    origin, node, rng = lab.origin(), stream_node(lab, max_backlog=count // 10), random.Random(1)
    tasks = [{"id": str(n), "url": origin.url(1 + n % 50, "site", 1, n)} for n in range(count)]
    size, sent = count // kills // 8, 0

    def offer():
        """A batch without an answer is sent again."""
        nonlocal sent
        try:
            status = send(node, tasks[sent : sent + size]).status
        except Unreachable:
            return
        assert status in (202, 429, 503), status
        sent += size * (status == 202)
        time.sleep(0.02 * (status != 202))

    for kill in range(1, kills + 1):
        ready(node)
        while sent < count * kill // (kills + 1) - size:
            offer()
        timer = threading.Timer(rng.uniform(0, 0.1), node.kill)
        timer.start()
        while timer.is_alive():
            offer() if sent < count * kill // (kills + 1) else time.sleep(0.01)
    ready(node)
    while sent < count:
        offer()
    wait_for_results(lab, count, timeout=600)
    wait_until("the items", lambda: len(lines(lab, "items")) >= count)
    node.stop()
    for sink in ("results", "items"):
        assert sorted(int(each["task_id"]) for each in lines(lab, sink)) == list(range(count)), sink


def broker_node(lab, broker, name):
    """The guide's first example, on the test's broker."""
    example = tomllib.loads(re.findall(r"^```toml\n(.*?)^```", GUIDE.read_text(), re.M | re.S)[0])
    sinks = [
        sink | {"type": broker.kind, "topic": sink["topic"].replace("shop", broker.name)}
        for sink in example["sinks"]
    ]
    return lab.node(name, merged(broker.config, {"modules": example["modules"], "sinks": sinks}))


def message(**fields):
    return {"module": "prices", **fields}


def published(broker, topic):
    return [json.loads(each) for each in broker.read(topic)]


def check_broker(lab, broker):
    origin, node = lab.origin(), ready(broker_node(lab, broker, "node"))
    first = message(id="json", url=origin.url(1), meta={"sku": 7})
    tasks = [first, first, message(url=origin.url(2)), message(id="late", url=origin.url(3), module="late")]
    messages = [json.dumps(each).encode() for each in tasks]
    messages += [msgpack.packb(first | {"id": "packed"}), b"\xff garbage"]
    broker.publish(messages, "stream")
    wait_until("three results", lambda: len(published(broker, "results")) == 3)
    wait_until("two dead letters", lambda: node.get("/dlq/stats")["kinds"] == {"decode": 1, "config": 1})
    items = wait_until("three items", lambda: published(broker, "items")[2:] and published(broker, "items"))
    assert {each["task_id"] for each in items if each.get("task_meta") == {"sku": 7}} == {"json", "packed"}
    assert len({each["_mocra_id"] for each in items}) == 3

    reload(node, *(node.config["modules"][0] | {"name": name} for name in ("prices", "late")))
    (letter,) = node.get("/dlq/messages?kind=config")["messages"]
    node.post(f"/dlq/messages/{letter['id']}/requeue")
    wait_until("the requeued task", lambda: b'"late"' in b"".join(broker.read("results")))
    assert len(origin.log) == 4

    def lags():
        return set(re.findall(r'^mocra_queue_lag\{.*\.stream".* (\d+)$', node.get("/metrics"), re.M))

    wait_until("the acknowledgements", lambda: lags() == {"0"})


def test_kafka(lab):
    check_broker(lab, Kafka(lab))


def test_nats(lab):
    check_broker(lab, NATS(lab))


def check_lost_disk(lab, broker):
    """Tasks that a node has stored but not finished go to the other nodes."""
    origin, count = lab.origin(), 3_000
    nodes = [ready(broker_node(lab, broker, f"n{n}")) for n in range(2)]
    origin.hold("site")
    tasks = [message(id=str(n), url=origin.url(1 + n % 50, "site", 1, n + 1)) for n in range(count)]
    broker.publish([json.dumps(each).encode() for each in tasks], "stream")
    lost = wait_until("a backlog", lambda: next((n for n in nodes if n.metric("mocra_stream_backlog")), None))
    lost.wipe()
    ready(broker_node(lab, broker, "joiner"))
    origin.release("site")

    def are_complete():
        for topic in ("results", "items"):
            found = {each["task_id"] for each in published(broker, topic)}
            assert len(found) == count, (topic, len(found))
        return True

    wait_until("a result for every task", are_complete, timeout=180, interval=2)


@pytest.mark.slow
def test_lost_disk_on_kafka(lab):
    check_lost_disk(lab, Kafka(lab))


@pytest.mark.slow
def test_lost_disk_on_nats(lab):
    check_lost_disk(lab, NATS(lab))


def test_a_cancelled_run_counts_the_items_that_a_sink_lacks(lab):
    origin = lab.origin()
    sinks = [{"type": "http", "name": "items", "url": "http://127.0.0.1:1/"}]
    config = {"modules": [site_module("pages", origin.url(1, "pages", 3))], "sinks": sinks}
    node = ready(lab.node("node", config | {"warmup": {"attempts": 1}}))
    run = node.dispatch("pages")
    wait_until("the items", lambda: node.run(run)["figures"]["items"] == 3)
    node.post(f"/runs/{run}/cancel")
    warnings = wait_until("the count", lambda: node.run(run)["figures"].get("warnings"))
    assert {each["code"]: each["count"] for each in warnings} == {"items_undelivered": 3}
