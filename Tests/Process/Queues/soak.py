"""Mixed traffic and faults on nodes that share a topic.

Run it with a Python that has msgpack.
"""

import contextlib
import json
import random
import threading
import time
from collections import defaultdict

import pytest
from harness import Unreachable, merged, wait_until
from Queues.brokers import NATS, Kafka
from Queues.streams import ready, reload, stream_module
from serving import Reply

pytestmark = [pytest.mark.slow, pytest.mark.queues]

ACCOUNTS, HOSTS, ROUNDS, TASKS_PER_ROUND = 12, 16, 24, 40
FAULTS = ["host", "sink", "reload", "cancel", "kill", "join", "host", "leave"]


class Sinks:
    """Takes results, and the items of tasks whose ids do not end in 7."""

    def __init__(self, lab):
        self.down_until, self.items, self.results = 0, defaultdict(set), defaultdict(list)
        self.url = lab.serve(self.respond, keep_alive=False).base_url

    def respond(self, request):
        rows = [json.loads(line) for line in request.body.splitlines()]
        is_items = request.path == "/items"
        if is_items and time.monotonic() < self.down_until:
            return Reply(type=None, status=503)
        if is_items and any(row["task_id"].endswith("7") for row in rows):
            return Reply(type=None, status=413)
        for row in rows:
            items = self.items[row["task_id"]]
            if is_items:
                items.add(row["url"])
            else:
                self.results[row["task_id"]].append(row | {"delivered": len(items)})
        return Reply(type=None)


class Faults:
    def __init__(self, lab, broker, origin, sinks, rng):
        self.lab, self.broker, self.origin, self.sinks, self.rng = lab, broker, origin, sinks, rng
        self.nodes, self.joined, self.cancelled = [], 0, set()

    def join(self):
        self.joined += 1
        url = self.sinks.url
        config = {
            "modules": [stream_module()],
            "sinks": [
                {"type": "http", "name": name, "url": f"{url}/{name}"} for name in ("items", "results")
            ],
            "politeness": {"delay_ms": 100, "robots": "ignore"},
        }
        self.nodes.append(ready(self.lab.node(f"n{self.joined}", merged(self.broker.config, config))))

    def leave(self):
        node = self.nodes.pop(self.rng.randrange(len(self.nodes)))
        self.rng.choice([node.stop, node.wipe])()

    def kill(self):
        node = self.rng.choice(self.nodes)
        node.kill()
        ready(node)

    def host(self):
        host = self.rng.randint(1, HOSTS)
        self.origin.failing.add(f"127.0.1.{host}")
        threading.Timer(6, self.origin.failing.discard, [f"127.0.1.{host}"]).start()

    def sink(self):
        self.sinks.down_until = time.monotonic() + 4

    def reload(self):
        reload(self.rng.choice(self.nodes), stream_module(max_pages=self.rng.randint(10, 99)))

    def cancel(self):
        for node in self.nodes:
            for run in node.runs("state=running")[:1]:
                self.cancelled.add(run["account"])
                with contextlib.suppress(Unreachable):
                    node.request("POST", f"/runs/{run['id']}/cancel")


def check_results(task, results, origin, faults):
    """A task that a lost node held is repeated, so it may have several results. Each must be true."""
    fetched = {each.url for each in origin.requests(task["id"])}
    for each in results:
        state, warnings = each["state"], each.get("warnings", [])
        is_refused = task["id"].endswith("7") and each["items"] > 0
        assert ("items_refused" in warnings) == is_refused, each
        assert each["items"] <= len(fetched) and (is_refused or each["items"] <= each["delivered"]), each
        if state == "cancelled":
            assert task["account"] in faults.cancelled, each
        elif each["failed_pages"]:
            assert state != "completed" and task["url"].split("/")[2].split(":")[0] in origin.failed, each
        else:
            assert state == ("incomplete" if is_refused else "completed"), each
            assert each["pages"] == each["items"] == task["meta"]["pages"], each


def soak(lab, broker):
    rng, origin, sinks = random.Random(lab.options.seed or 1), lab.origin(), Sinks(lab)
    faults, tasks = Faults(lab, broker, origin, sinks, rng), []
    faults.join()
    faults.join()
    for number in range(ROUNDS):
        for _ in range(TASKS_PER_ROUND):
            # The first host gets more than it can take.
            name, pages, host = f"t{len(tasks)}", rng.randint(1, 5), max(1, rng.randint(-4, HOSTS))
            task = {"module": "pages", "account": f"a{rng.randrange(ACCOUNTS)}", "id": name}
            tasks.append(task | {"url": origin.url(host, name, pages), "meta": {"pages": pages}})
        broker.publish([json.dumps(each).encode() for each in tasks[-TASKS_PER_ROUND:]], "stream")
        time.sleep(rng.uniform(0.3, 1.5))
        getattr(faults, FAULTS[number % len(FAULTS)])()

    def have_ended():
        missing = [each["id"] for each in tasks if not sinks.results.get(each["id"])]
        assert not missing, f"{len(missing)} tasks, such as {missing[:5]}"
        return True

    wait_until("a result for every task", have_ended, timeout=600, interval=1)
    for task in tasks:
        check_results(task, list(sinks.results[task["id"]]), origin, faults)
    states = [results[0]["state"] for results in sinks.results.values()]
    assert {"completed", "incomplete", "cancelled"} <= set(states), set(states)
    assert origin.failed


def test_on_nats(lab):
    soak(lab, NATS(lab))


def test_on_kafka(lab):
    soak(lab, Kafka(lab))
