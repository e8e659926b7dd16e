"""Tasks, items and dead letters through Kafka and NATS.

Run it with a Python that has msgpack.
"""

import base64
import json
import re
import subprocess
import sys
import time
import tomllib
import uuid
from pathlib import Path

import msgpack
from harness import Config, Lab, Node, merged, site_module, toml, wait_until
from Queues.adapters import wait_for_lag
from Queues.brokers import NATS, Broker, Kafka, items, task, wait_for_urls

GUIDE = (Path(__file__).resolve().parents[3] / "docs/guides/queues.md").read_text()
# The exit code after SIGTERM.
STOPPED = 11


def example(language: str, containing: str) -> str:
    blocks = re.findall(rf"^```{language}\n(.*?)^```", GUIDE, re.MULTILINE | re.DOTALL)
    return next(block for block in blocks if containing in block)


def sample(node: Node, series: str) -> float:
    values = re.findall(rf"^{re.escape(series)} (\S+)$", node.get("/metrics"), re.MULTILINE)
    assert len(values) == 1, f"{series}: {values}"
    return float(values[0])


def operations(node: Node, name: str) -> float:
    return sample(node, f'mocra_queue_messages_total{{queue="task",op="{name}"}}')


def reload(node: Node) -> None:
    text = "".join(f"{key} = {toml(value)}\n" for key, value in node.config.items())
    (node.directory / "mocra.toml").write_text(text)
    node.post("/control/reload")


def wait_ready(*nodes: Node) -> None:
    for node in nodes:
        wait_until(f"{node} to be ready", lambda node=node: node.get("/ready"))


def worker(lab: Lab, broker: Broker, name: str, config: Config | None = None) -> Node:
    base = {
        "modules": [site_module("pages", "http://127.0.0.1:1/")],
        "channel_config": {"nack_backoff_ms": 20},
    }
    return lab.node(name, merged(broker.config, base, config))


def check_dead_letters(broker: Broker, first: Node, second: Node, url: str) -> None:
    """Bad tasks become dead letters, and one of them is requeued through `second` after a fix."""
    future = {0: 2, 1: 1, 5: "late", 9: uuid.uuid4().bytes, 15: 0}
    late = {"version": 1, "kind": "task", "module": "late", "node": "page", "id": str(uuid.uuid4())}
    late |= {"created": 0, "profile_version": 3, "configuration_version": 7, "message": {"seeds": [url]}}
    broker.publish([b"\xff garbage", msgpack.packb(future), task("late", seds=[]), json.dumps(late).encode()])
    wait_until("four dead letters", lambda: second.get("/dlq/stats")["kinds"] == {"decode": 3, "config": 1})
    texts = " ".join(letter["text"] for letter in second.get("/dlq/messages?kind=decode")["messages"])
    assert "not a task" in texts and "version 2" in texts and "did you mean seeds?" in texts, texts
    (letter,) = second.get("/dlq/messages?module=late&kind=config")["messages"]
    wanted = {"node": "page", "attempts": 4, "profile_version": 3, "configuration_version": 7}
    assert letter.items() >= (wanted | {"topic": f"{broker.name}.dlq"}).items(), letter
    whole = json.loads(second.cli("dlq", "show", letter["id"]).stdout)
    assert json.loads(base64.b64decode(whole["message"]["envelope"])) == late, whole
    assert 'unknown module "late"' in second.cli("dlq", "ls").stdout
    page = second.get("/dlq/messages?limit=3")
    assert len(second.get(f"/dlq/messages?cursor={page['next']}")["messages"]) == 1

    for node in {first, second}:
        node.config["modules"].append(site_module("late", url))
        reload(node)
    second.cli("dlq", "requeue", letter["id"])
    assert first.request("POST", f"/dlq/messages/{letter['id']}/requeue").status == 409
    wait_until("its run", lambda: any(run["id"] == letter["run"] for run in first.runs() + second.runs()))
    wait_until("its item", lambda: url in [item["url"] for item in items(broker)])

    # Garbage comes back as new dead letters.
    assert first.post("/dlq/requeue", {"kind": "decode"}) == {"done": 3, "gone": 0}
    wait_until("three dead letters", lambda: second.get("/dlq/stats")["kinds"] == {"decode": 3})
    second.cli("dlq", "rm", "--all")
    assert first.get("/dlq/messages") == {"messages": []}
    wait_for_lag(first, 0)


def test_guide_on_kafka(lab: Lab) -> None:
    broker, origin = Kafka(lab), lab.origin()
    urls = {name: origin.url(1, name) for name in ("poetry", "travel", "history")}

    def local(text: str) -> str:
        text = re.sub(r"https://books.example/(\w+)", lambda match: urls[match[1]], text)
        return re.sub(r"\bshop\b", broker.name, text).replace("localhost:9092", broker.address)

    config = tomllib.loads(local(example("toml", "[[sinks]]")))
    tuning = {"channel_config": broker.config["channel_config"] | {"nack_backoff_ms": 20}}
    node = lab.node("n1", merged(tuning, config)).start()
    wait_ready(node)
    subprocess.run(local(example("sh", "kcat -P")), shell=True, check=True)
    # The same envelope twice is one run.
    broker.publish([local(example("json", '"kind"')).encode()] * 2)
    subprocess.run([sys.executable, "-c", local(example("python", "msgpack"))], cwd=lab.directory, check=True)
    wait_until("four acknowledgements", lambda: operations(node, "ack") == 4)
    output = subprocess.run(local(example("sh", "kcat -C")), shell=True, check=True, capture_output=True)
    assert sorted(json.loads(line)["url"] for line in output.stdout.splitlines()) == sorted(urls.values())
    runs = [run["id"] for run in node.runs()]
    assert len(runs) == 3 and json.loads(example("json", '"kind"'))["id"] in runs, runs
    assert sample(node, 'mocra_queue_codec_mismatches_total{queue="task"}') == 2

    check_dead_letters(broker, node, node, origin.url(1, "late"))
    assert sample(node, f'mocra_queue_lag{{topic="{broker.name}.task",partition="0"}}') == 0
    assert sample(node, f'mocra_dlq_total{{queue="{broker.name}.dlq",kind="decode"}}') == 6
    retries = 'mocra_retry_attempts_total{module="unknown",stage="task",kind="config",blame="us"}'
    assert sample(node, retries) == 3
    assert node.stop() == STOPPED


def test_dead_letters_on_nats(lab: Lab) -> None:
    broker, origin = NATS(lab), lab.origin()
    first, second = (worker(lab, broker, name).start() for name in ("n1", "n2"))
    wait_ready(first, second)
    check_dead_letters(broker, first, second, origin.url(1, "late"))


def test_seeds_and_input(lab: Lab) -> None:
    broker, origin = NATS(lab), lab.origin()
    module = site_module("pages", origin.url(1))
    detail = {"key": "detail", "request": {"url": origin.url(1, "{{input.site}}")}}
    module["nodes"].append(detail | {"fields": module["nodes"][0]["fields"]})
    module["edges"] = [
        {"from": "page", "to": "detail", "when": {"field": "title", "op": "equals", "value": "-"}}
    ]
    node = worker(lab, broker, "n1", {"modules": [module]}).start()
    wait_ready(node)
    node.cli("dispatch", "pages", "--seed", origin.url(2, "a"), "--seed", origin.url(3, "b"))
    node.cli("dispatch", "pages", "--step", "detail", "--input", '{"site": "c"}')
    assert "--input is not valid JSON" in node.cli("dispatch", "pages", "--input", "{", check=False).stderr
    due = time.time() + 1
    envelope = {0: 1, 1: 1, 3: int(due * 1000), 5: "pages", 6: "detail", 9: uuid.uuid4().bytes, 15: 0}
    envelope[18] = msgpack.packb({0: b'{"site": "d"}'})
    broker.publish([msgpack.packb(envelope), task("pages", step="detail", input={"other": 1})])
    wait_for_urls(broker, [origin.url(2, "a"), origin.url(3, "b"), origin.url(1, "c"), origin.url(1, "d")])
    assert origin.requests("d")[0].time - time.monotonic() + time.time() > due - 0.01
    (letter,) = wait_until("a dead letter", lambda: node.get("/dlq/messages")["messages"])
    assert letter["node"] == "detail" and "cannot take the input" in letter["text"], letter


def test_backpressure_pause_and_handover(lab: Lab) -> None:
    broker, origin = NATS(lab), lab.origin()
    first = worker(lab, broker, "n1", {"crawler": {"task_concurrency": 2}}).start()
    wait_ready(first)
    first.post("/control/pause", {"scope": "node"})
    # The consumer notices a pause only after a moment, but always before its first task.
    first.kill()
    first.start()
    origin.hold("slow")
    # Equal bodies, in both codecs, are separate runs.
    body = {"module": "pages", "seeds": [origin.url(1, "slow", pages=2)]}
    broker.publish([json.dumps(body).encode(), msgpack.packb(body)] * 4)
    wait_for_lag(first, 8)
    assert operations(first, "receive") == 0

    first.post("/control/resume", {"scope": "node"})
    wait_until("two runs", lambda: len(origin.requests("slow")) >= 2 and len(first.runs()) == 2)
    wait_until("backpressure", lambda: sample(first, 'mocra_queue_paused{queue="task"}') == 1)
    assert (operations(first, "receive"), operations(first, "ack")) == (3, 0)
    started = {run["id"] for run in first.runs()}

    second = worker(lab, broker, "n2").start()
    first.signal(15)
    wait_until("the node to stop", lambda: first.request("GET", "/ready").body["status"] == "stopping")
    origin.release("slow")
    assert first.wait_exit() == STOPPED
    wait_for_urls(broker, origin.urls(1, "slow", pages=2) * 8)
    assert len(started | {run["id"] for run in second.runs()}) == 8


def test_outage_and_deleted_topic(lab: Lab) -> None:
    broker, origin = NATS(lab), lab.origin()
    broker.stop()
    config = {
        "warmup": {"attempts": 1, "backoff_ms": 50, "timeout_ms": 500},
        "crawler": {"idle_stop_secs": 1},
    }
    node = worker(lab, broker, "n1", config).start()
    wait_until("the warm-up to end", lambda: node.request("GET", "/ready").body["status"] == "not_ready")
    assert node.get("/health")["components"]["queue"]["status"] == "degraded"
    assert sample(node, 'mocra_broker_up{broker="nats"}') == 0
    time.sleep(2.5)  # Longer than idle_stop_secs.
    node.configure({"crawler": {"idle_stop_secs": 0}})
    reload(node)

    broker.start()
    wait_ready(node)
    url = origin.url(1)
    broker.publish([task("pages", url)])
    wait_until("an acknowledgement", lambda: operations(node, "ack") == 1)
    # The same body at the same offset of the new topic is a new run.
    broker.delete("task")
    wait_until("the topic to be recreated", lambda: broker.publish([task("pages", url)]) is None)
    wait_for_urls(broker, [url, url])

    # Without an API, a node with a broker runs nothing by itself, and stops once it is idle.
    assert node.stop() == STOPPED
    node.configure({"api": None, "crawler": {"idle_stop_secs": 1}})
    before = len(node.log)
    assert node.start(wait=False).wait_exit() == 0
    assert "idle" in node.log[before:] and "queued" not in node.log[before:], node.log[before:]
