"""What a stream takes, when, and how it ends.

Run it with a Python that has msgpack.
"""

import json
import time
from collections import Counter
from datetime import datetime, timedelta, timezone

import pytest
from harness import wait_until
from Queues.brokers import NATS, Kafka
from Queues.streams import (
    broker_node,
    lines,
    message,
    published,
    ready,
    result,
    send,
    stream_module,
    stream_node,
    verdicts,
    wait_for_results,
)

SLOW = {"politeness": {"delay_ms": 600_000, "robots": "ignore"}}


def publish(broker, tasks):
    broker.publish([json.dumps(each).encode() for each in tasks], "stream")


def ended(broker):
    return {each["task_id"]: each for each in published(broker, "results")}


def later(seconds):
    return (datetime.now(timezone(timedelta(hours=-3.5))) + timedelta(seconds=seconds)).isoformat()


def test_priorities_order_a_hosts_tasks_with_all_their_pages(lab):
    origin, node = lab.origin(), ready(stream_node(lab))
    tasks = [{"id": name, "url": origin.url(1, name, 3)} for name in ("low", "plain", "high")]
    tasks[0]["priority"], tasks[2]["priority"] = -1, 1000
    verdicts(node, tasks)
    wait_for_results(lab, 3)
    first = {name: origin.log.index(origin.requests(name)[0]) for name in ("low", "plain", "high")}
    assert first["high"] < first["plain"] < first["low"], origin.log

    origin.hold("held")
    verdicts(node, [{"id": "urgent", "url": origin.url(2, "held", 7), "priority": 5}])
    wait_until("its second page", lambda: len(origin.requests("held")) == 2)
    verdicts(node, [{"url": origin.url(2, "other"), "priority": 4}])
    origin.release("held")
    wait_for_results(lab, 5)
    assert origin.requests("held")[2].time < origin.requests("other")[0].time, origin.log


def test_a_task_waits_for_its_start_time_through_a_restart(lab):
    origin, node = lab.origin(), ready(stream_node(lab))
    began = time.monotonic()
    tasks = [{"id": "soon", "not_before": later(3)}, {"id": "far", "not_before": later(3600)}, {"id": "now"}]
    assert verdicts(node, [each | {"url": origin.url(1, each["id"])} for each in tasks]) == ["accepted"] * 3
    node.kill()
    assert result(ready(node), "soon")["state"] == "completed"
    assert origin.requests("soon")[0].time - began > 2.9 and not origin.requests("far")
    bad = [{"priority": 1001}, {"priority": "1"}, {"not_before": 5}, {"not_before": later(400 * 86400)}]
    bad += [{"not_before": text} for text in ("2030-01-01T00:00:00", "2030-01-01T00:00:00+25:00", "")]
    bad += [{"not_before": "2020-02-31T00:00:00Z"}]
    assert set(verdicts(node, [each | {"url": origin.url(1)} for each in bad])) == {"refused"}


def test_cancelled_tasks_get_results_through_a_pause_and_a_kill(lab):
    origin, node = lab.origin(), ready(stream_node(lab, {"politeness": {"robots": "ignore"}}))
    for host in (1, 2):
        node.call("PATCH", f"/frontier/127.0.1.{host}", {"delay_ms": 600_000})
    tasks = [{"id": "done", "url": origin.url(1)}, {"id": "begun", "url": origin.url(2, pages=3)}]
    tasks += [{"id": str(n), "url": origin.url(1, "site", 1, n + 1)} for n in range(2_000)]
    tasks += [{"id": "far", "url": origin.url(3), "not_before": later(3600)}]
    run = send(node, tasks).body["run_id"]
    wait_until("the first pages", lambda: len(lines(lab, "items")) == 2)
    node.post("/control/pause", {"scope": "node"})
    node.post(f"/runs/{run}/cancel")
    node.kill()
    node.start().wait_for_run(run, "cancelled")
    states = {each["task_id"]: each["state"] for each in lines(lab, "results")}
    assert Counter(states.values()) == {"completed": 1, "cancelled": 2_002} and len(origin.log) == 2
    assert len(lines(lab, "results")) == len(tasks)
    assert (result(node, "begun")["pages"], result(node, "begun")["items"]) == (1, 1)

    node.post("/control/resume", {"scope": "node"})
    assert verdicts(node, [{"id": "7", "url": origin.url(4)}]) == ["accepted"]
    assert [result(node, name)["state"] for name in ("7", "8", "done")] == [
        "completed",
        "cancelled",
        "completed",
    ]


def test_a_forced_cancel_needs_no_sink(lab):
    sinks = [{"type": "http", "name": name, "url": "http://127.0.0.1:1/"} for name in ("items", "results")]
    config = {"sinks": sinks, "warmup": {"attempts": 1}}
    origin, node = lab.origin(), ready(stream_node(lab, SLOW | config))
    run = send(node, [{"url": origin.url(1, "site", 1, n)} for n in range(3)]).body["run_id"]
    node.post(f"/runs/{run}/cancel")
    assert node.run(run)["is_cancelling"]
    assert "cancelled tasks" in send(node, [{"url": origin.url(2)}]).body["error"]["message"]
    node.cli("runs", run, "--cancel", "--force")
    node.wait_for_run(run, "cancelled")
    assert "without results" in node.log


def test_readiness_and_the_log_name_a_refused_intake(lab):
    module = stream_module(max_backlog=2) | {"options": {"max_errors": 2}}
    origin = lab.origin()
    node = ready(stream_node(lab, {"modules": [module], "limits": {"breaker_open_ms": 600_000}}))
    origin.hold("site")
    urls = [origin.url(1 + n, "site", 1, 1) for n in range(6)]
    origin.broken.update(urls)
    verdicts(node, [{"url": url} for url in urls])
    assert send(node, [{"url": urls[0]}]).status == 429 and "stream.max_backlog" in node.log
    wait_until("the check", lambda: node.get("/ready")["checks"]["streams"]["status"] == "degraded")
    origin.release("site")
    wait_until("the node to be unready", lambda: node.request("GET", "/ready").status == 503)


def test_busy_streams_take_no_slot_of_other_runs(lab):
    origin = lab.origin()
    modules = [stream_module(), stream_module("plain") | {"start": [origin.url(9)], "cron": "0 0 29 2 *"}]
    del modules[1]["stream"]
    node = ready(stream_node(lab, SLOW | {"modules": modules, "crawler": {"task_concurrency": 1}}))
    for host, account in enumerate(["first", "second", "third"], 1):
        tasks = [{"url": origin.url(host, "site", 1, n)} for n in range(2)]
        assert send(node, tasks, account=account).status == 202
    node.wait_for_run(node.dispatch("plain"))


def check_slow_host(lab, broker):
    """More tasks than a node holds wait for one host, and others are behind them."""
    origin, count = lab.origin(), 11_000
    node = broker_node(lab, broker, "node")
    node.configure({"politeness": {"robots": "ignore"}})
    ready(node).call("PATCH", "/frontier/127.0.1.1", {"delay_ms": 600_000})
    tasks = [message(id=n, url=origin.url(1, "slow", 1, n), meta={"n": [n]}) for n in range(count)]
    publish(
        broker, [message(tasks=[{k: v for k, v in each.items() if k != "module"} for each in tasks[:50]])]
    )
    publish(broker, tasks[50:])
    publish(broker, [message(id=f"far{n}", url=origin.url(3), not_before=later(3600)) for n in range(100)])
    publish(broker, [message(id="soon", url=origin.url(3), not_before=later(12))])
    publish(broker, [message(id="other", url=origin.url(2)), message(id="typo", ulr=origin.url(2))])
    wait_until("the other hosts", lambda: {"other", "typo", "soon"} <= set(ended(broker)), 120, 1)
    assert ended(broker)["typo"]["state"] == "refused" and "ulr" in ended(broker)["typo"]["message"]
    wait_until("the deferred tasks", lambda: node.metric("mocra_stream_deferred_tasks") > count - 200)
    assert node.metric("mocra_stream_backlog") < 100 and len(origin.requests("site")) == 2


def test_a_slow_host_holds_up_no_other_on_nats(lab):
    check_slow_host(lab, NATS(lab))


@pytest.mark.variants
def test_a_slow_host_holds_up_no_other_on_kafka(lab):
    check_slow_host(lab, Kafka(lab))


def test_invalid_tasks_of_a_broker_get_one_result_each(lab):
    broker, origin = NATS(lab), lab.origin()
    ready(broker_node(lab, broker, "node"))
    publish(broker, [message(id="known", url=origin.url(1))])
    wait_until("the first result", lambda: ended(broker))
    publish(broker, [message(id="known", url="no url")])
    publish(broker, [message(acount="a", tasks=[{"id": "in batch", "url": origin.url(1)}])])
    wait_until("the batch's result", lambda: "in batch" in ended(broker))
    assert [each["state"] for each in published(broker, "results")] == ["completed", "refused"]
    assert "acount" in ended(broker)["in batch"]["message"]


def test_tasks_wait_while_a_reload_has_removed_the_stream(lab):
    broker, origin = NATS(lab), lab.origin()
    node = broker_node(lab, broker, "node")
    node.configure({"politeness": {"robots": "ignore"}})
    ready(node).call("PATCH", "/frontier/127.0.1.1", {"delay_ms": 600_000})
    publish(broker, [message(id=n, url=origin.url(1, "site", 1, n)) for n in range(2)])
    wait_until("the first result", lambda: ended(broker))
    plain = stream_module("prices") | {"start": [origin.url(9)]}
    del plain["stream"]
    node.configure({"modules": [plain]})
    node.write_config()
    node.post("/control/reload")
    publish(broker, [message(id="later", url=origin.url(2))])
    wait_until("the warning", lambda: "are waiting: module" in node.log)
    node.configure({"modules": [{"name": "no steps"}]})
    node.write_config()
    assert node.request("POST", "/control/reload").status == 409
    node.configure({"modules": [stream_module("prices")]})
    node.write_config()
    node.post("/control/reload")
    wait_until("its result", lambda: "later" in ended(broker))
    assert ended(broker)["later"]["state"] == "completed"


def check_second_node(lab, broker):
    """A node that joins gets deferred tasks, and the first one fetches none of those."""
    origin, count = lab.origin(), 600
    nodes = [broker_node(lab, broker, name) for name in ("first", "second")]
    for number, node in enumerate(nodes, 1):
        node.configure({"download_config": {"bind_address": f"127.0.3.{number}"}})
    hosts = [f"/frontier/127.0.1.{host}" for host in (1, 2, 3)]
    first, second = ready(nodes[0]), nodes[1]
    for host in hosts:
        first.call("PATCH", host, {"delay_ms": 3_000})
    publish(
        broker, [message(id=n, url=origin.url(1 + n % 3, "site", 1, n), meta={"n": n}) for n in range(count)]
    )
    wait_until("the deferred tasks", lambda: first.metric("mocra_stream_deferred_tasks"))
    ready(second)
    wait_until(
        "the second node's tasks", lambda: sum(each.client == "127.0.3.2" for each in origin.log) > 30, 90
    )
    for host in hosts:
        first.call("PATCH", host, {"reset": True})
    wait_until("all results", lambda: len(ended(broker)) == count, 180, 1)
    assert all(each["task_meta"] == {"n": int(name)} for name, each in ended(broker).items())
    # A task that had started may outlast the handover.
    assert len(origin.log) <= count + len(hosts), len(origin.log)


def test_a_second_node_shares_a_backlog_on_nats(lab):
    check_second_node(lab, NATS(lab))


@pytest.mark.variants
def test_a_second_node_shares_a_backlog_on_kafka(lab):
    check_second_node(lab, Kafka(lab))
