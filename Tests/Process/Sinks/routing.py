"""Named sinks: routing, their own settings, and the queues of modules."""

import json
import re
import ssl
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from Cluster.operator_tools import make_certificate, series, write
from harness import Config, Lab, Node, free_port, merged, site_module, wait_until
from serving import Reply, Request
from sharding import NATS, sharded, wait_balanced


class Webhook:
    """Stores the items that it accepts, and responds with 503 while `is_down`."""

    def __init__(self, lab: Lab, tls: ssl.SSLContext | None = None) -> None:
        self.items: list[Config] = []
        self.is_down, self.refusals = False, 0
        self.url = lab.serve(self.receive, tls=tls, keep_alive=False).base_url + "/"

    def receive(self, request: Request) -> Reply:
        if self.is_down:
            self.refusals += 1
            return Reply(type=None, status=503)
        self.items += [json.loads(line) for line in request.body.splitlines()]
        return Reply(type=None, status=204)

    def sink(self, name: str, **keys: Any) -> Config:
        return {"type": "http", "name": name, "url": self.url, "retry_base_ms": 5, "retry_max_ms": 20, **keys}

    def unique(self) -> list[Config]:
        return list({item["_mocra_id"]: item for item in self.items}.values())


def file_sink(name: str, **keys: Any) -> Config:
    return {"type": "jsonl", "name": name, "path": f"{name}-{{run}}.jsonl", **keys}


def read(node: Node, sink: str, run: str) -> list[Config]:
    path = node.directory / f"{sink}-{run}.jsonl"
    return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []


def two_steps(seeds: list[str], pages: list[str], details: list[str]) -> Config:
    """Each page gives an item of the step `page`, and each but the seeds also one of the step `detail`."""

    def fields(step: str) -> Config:
        return {"step": {"value": step}, "url": {"value": "{{page.url}}"}}

    page = {"key": "page", "follow": ["css:a", {"css": "a", "to": "detail"}], "fields": fields("page")}
    detail = {"key": "detail", "fields": fields("detail"), "sinks": details}
    return {"name": "shop", "start": seeds, "sinks": pages, "nodes": [page, detail]}


def check(items: list[Config], **steps: list[str]) -> None:
    """The items are exactly one for each URL of each step."""
    found = sorted((item["step"], item["url"]) for item in items)
    expected = sorted((step, url) for step, urls in steps.items() for url in urls)
    assert found == expected, f"{len(found)} items, not {len(expected)}: {set(found) ^ set(expected)}"


def test_modules_and_steps_choose_their_sinks(lab: Lab) -> None:
    origin = lab.origin()
    urls = origin.urls(1, pages=7)
    # The built-in step that fetches the files emits these items.
    saving = {"key": "page", "fields": {"copy": {"css": "a::attr(href)", "type": "file"}}, "sinks": ["b"]}
    modules = [
        two_steps(urls[:1], ["a", "both", "off"], ["b", "both"]),
        site_module("plain", urls[0]),
        {"name": "files", "start": urls[:1], "sinks": "a", "nodes": [saving]},
    ]
    sinks = [file_sink(name) for name in ("a", "b", "both", "other")] + [file_sink("off", enabled=False)]
    node = lab.node("n", {"modules": modules, "sinks": sinks}).start()
    shop, plain, files = (node.wait_for_run(node.dispatch(module["name"]))["id"] for module in modules)
    check(read(node, "a", shop), page=urls)
    check(read(node, "b", shop), detail=urls[1:])
    check(read(node, "both", shop), page=urls, detail=urls[1:])
    assert not (node.directory / f"other-{shop}.jsonl").exists()
    assert [len(read(node, sink["name"], plain)) for sink in sinks] == [7, 7, 7, 7, 0]
    assert (len(read(node, "a", files)), len(read(node, "b", files))) == (0, 1)
    metrics = node.get("/metrics")
    counts = [
        series(metrics, f'mocra_items_total{{module="shop",sink="{name}"}}') for name in ("a", "b", "both")
    ]
    assert counts == [7, 6, 13], counts

    # A single crawl has its own outputs, which take every item.
    crawl = {key: node.config[key] for key in ("politeness", "download_config")} | {"modules": modules[:1]}
    path, output = write(lab.directory / "crawl.toml", crawl), lab.directory / "all.jsonl"
    lab.mocra("crawl", "--module", path, "-o", output, "--resume", lab.directory / "state", "--quiet")
    check([json.loads(line) for line in output.read_text().splitlines()], page=urls, detail=urls[1:])


@pytest.mark.slow
@pytest.mark.sinks
def test_routes_are_exact_through_kills(lab: Lab) -> None:
    origin, hook = lab.origin(), Webhook(lab)
    urls, origin.delay, hook.is_down = origin.urls(1, pages=120), 0.01, True
    sinks = [file_sink("a"), file_sink("b"), hook.sink("hook")]
    node = lab.node("n", {"modules": [two_steps(urls[:1], ["a"], ["b", "hook"])], "sinks": sinks}).start()
    run = node.dispatch("shop")
    for requests in (40, 100, 170):
        wait_until("more requests", lambda least=requests: len(origin.log) >= least, interval=0.005)
        node.kill()
        node.start()
    # The webhook now gets rows that earlier processes stored.
    hook.is_down = False
    node.wait_for_run(run)
    check(read(node, "a", run), page=urls)
    check(read(node, "b", run), detail=urls[1:])
    check(hook.unique(), detail=urls[1:])
    node.stop()
    lab.mocra("verify", node.data)


def test_items_survive_the_renaming_of_their_sink(lab: Lab) -> None:
    urls, hook = lab.origin().urls(1, pages=5), Webhook(lab)
    hook.is_down = True
    node = lab.node("n", {"modules": [two_steps(urls[:1], ["old"], ["old"])], "sinks": [hook.sink("old")]})
    run = node.start().dispatch("shop")
    wait_until("all items", lambda: node.run(run)["figures"]["items"] == 9)
    node.kill()
    hook.is_down = False
    node.configure({"modules": [two_steps(urls[:1], ["new"], ["new"])], "sinks": [hook.sink("new")]})
    node.start().wait_for_run(run)
    check(hook.unique(), page=urls, detail=urls[1:])


def test_items_survive_the_removal_of_their_sink(lab: Lab) -> None:
    urls, pages, details = lab.origin().urls(1, pages=5), Webhook(lab), Webhook(lab)
    details.is_down = True
    sinks = [pages.sink("pages"), details.sink("details")]
    node = lab.node("n", {"modules": [two_steps(urls[:1], ["pages"], ["details"])], "sinks": sinks})
    run = node.start().dispatch("shop")
    wait_until("all items", lambda: node.run(run)["figures"]["items"] == 9 and len(pages.unique()) == 5)
    node.stop()
    node.configure({"modules": [two_steps(urls[:1], ["pages"], ["pages"])], "sinks": sinks[:1]})
    node.start().wait_for_run(run)
    check(pages.unique(), page=urls, detail=urls[1:])


@pytest.mark.slow
@pytest.mark.sinks
def test_routes_are_exact_in_a_sharded_run(lab: Lab) -> None:
    origin, pages, details, nats = lab.origin(), Webhook(lab), Webhook(lab), NATS(lab)
    sites = [origin.urls(host, pages=10) for host in range(1, 9)]
    module = two_steps([site[0] for site in sites], ["pages"], ["details"])
    details.is_down = True
    sinks = [pages.sink("pages"), details.sink("details")]
    cluster = lab.cluster(3, sharded(nats, 3, {"modules": [module], "sinks": sinks}))
    wait_balanced(cluster)
    run = cluster.nodes[0].dispatch("shop")
    wait_until("the pages", lambda: len(pages.unique()) == 80)
    # Another node must deliver this one's waiting items from the journal.
    lost = max(cluster.nodes, key=lambda node: node.metric("mocra_fetch_requests_total") or 0)
    lost.wipe()
    details.is_down = False
    cluster.others(lost)[0].wait_for_run(run, timeout=120)
    check(pages.unique(), page=[url for site in sites for url in site])
    check(details.unique(), detail=[url for site in sites for url in site[1:]])


def test_config_check_refuses_wrong_routes(lab: Lab) -> None:
    seeds = [lab.origin().url(1)]
    hook = {"type": "http", "url": seeds[0]}
    base = lab.node("n", {"modules": [two_steps(seeds, ["a"], ["a"])], "sinks": [file_sink("a")]}).config
    cases: list[tuple[Config, str]] = [
        ({"modules": [two_steps(seeds, ["a"], ["aa"])]}, 'step "detail": no sink is named "aa"'),
        ({"sinks": None}, 'module "shop": no sink is named "a"'),
        ({"modules": [two_steps(seeds, [], ["a"])]}, "modules[0].sinks"),
        ({"sinks": [file_sink("a", enabled=False), file_sink("b")]}, "none of its sinks is enabled"),
        ({"sinks": [file_sink("a"), file_sink("a")]}, "sinks[1].name: another sink"),
        ({"sinks": [file_sink("http-1"), hook]}, "sinks[1].name: another sink"),
        ({"sinks": [file_sink("A b")]}, "sinks[0].name: found"),
        ({"sinks": [file_sink("a", warmup={"attempt": 1})]}, "did you mean attempts"),
        ({"sinks": [file_sink("a", retry_max_ms=5)]}, 'not valid for a "jsonl" sink'),
        ({"sinks": [hook | {"retry_base_ms": 9, "retry_max_ms": 5}]}, "at least retry_base_ms"),
        ({"sinks": [hook | {"client_cert": "a.pem"}]}, "client_key: missing"),
        (
            {"modules": [site_module("m", *seeds, options={"overflow_policy": "shed"})]},
            "needs max_queue_depth",
        ),
    ]
    for change, message in cases:
        done = lab.mocra(
            "config", "check", write(lab.directory / "c.toml", merged(base, change)), check=False
        )
        assert done.returncode == 2 and message in done.stderr, (change, done.stderr)
    typo = write(
        lab.directory / "c.toml", merged(base, {"sinks": [file_sink("a", path="{modul}-{run}.jsonl")]})
    )
    assert re.search(
        r"warning: .*\{modul\} .* did you mean \{module\}", lab.mocra("config", "check", typo).stderr
    )


def test_each_sink_has_its_own_warmup_and_backoff(lab: Lab) -> None:
    hook, closed = Webhook(lab), f"127.0.0.1:{free_port()}"
    warmup = {"attempts": 2, "backoff_ms": 1, "timeout_ms": 2000}
    sinks = [
        hook.sink("hook"),
        {"type": "http", "name": "dead", "url": f"http://{closed}/", "warmup": warmup},
        {"type": "nats", "url": f"nats://{closed}", "topic": "items", "timeout_ms": 500, "warmup": warmup},
    ]
    modules = [site_module("pages", lab.origin().url(1), sinks=["hook"])]
    node = lab.node("n", {"modules": modules, "sinks": sinks, "warmup": {"attempts": 1000}}).start()
    checks = wait_until("readiness", lambda: node.get("/ready"))["checks"]
    assert [checks[f"sink:{name}"]["status"] for name in ("hook", "dead", "nats-2")] == [
        "ok",
        *["degraded"] * 2,
    ]
    assert "the sink dead, attempt 2 of 2" in node.log

    hook.is_down = True
    run = node.dispatch("pages")
    # With the default backoff, this many attempts would take hours.
    wait_until("30 attempts", lambda: hook.refusals >= 30)
    assert series(node.get("/metrics"), 'mocra_sink_up{sink="hook"}') == 0
    hook.is_down = False
    node.wait_for_run(run)
    assert series(node.get("/metrics"), 'mocra_sink_up{sink="hook"}') == 1 and len(hook.items) == 1


def test_a_webhook_with_mutual_tls(lab: Lab) -> None:
    server, client = lab.directory / "server", lab.directory / "client"
    make_certificate(server, 10, "subjectAltName=IP:127.0.0.1")
    make_certificate(client, 10)
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=f"{client}.pem")
    tls.load_cert_chain(f"{server}.pem", f"{server}.key")
    tls.verify_mode = ssl.CERT_REQUIRED
    hook, trust = Webhook(lab, tls), {"ca_file": f"{server}.pem"}
    identity = {"client_cert": f"{client}.pem", "client_key": f"{client}.key"}
    sinks = [
        hook.sink("both", **trust, **identity),
        hook.sink("no-ca", **identity),
        hook.sink("no-cert", **trust),
    ]
    modules = [site_module("pages", lab.origin().url(1), sinks=["both"])]
    node = lab.node("n", {"modules": modules, "sinks": sinks, "warmup": {"attempts": 1}}).start()
    checks = wait_until("readiness", lambda: node.get("/ready"))["checks"]
    assert [checks[f"sink:{sink['name']}"]["status"] for sink in sinks] == ["ok", "degraded", "degraded"]
    node.wait_for_run(node.dispatch("pages"))
    assert len(hook.items) == 1


def queue_config(lab: Lab) -> Config:
    url = lab.origin().url(1)
    policies = [{"max_queue_depth": 2, "overflow_policy": policy} for policy in ("reject", "shed", "queue")]
    modules = [site_module(options["overflow_policy"], url, options=options) for options in policies]
    return {"modules": [*modules, site_module("free", url)]}


def check_module_queues(node: Node) -> None:
    def submit(module: str, priority: int = 0) -> Any:
        return node.request("POST", "/tasks/dispatch", {"module": module, "priority": priority})

    def enforced(module: str, policy: str) -> float:
        name = f'mocra_module_limits_enforced_total{{module="{module}",policy="{policy}"}}'
        return series(node.get("/metrics"), name)

    wait_until("readiness", lambda: node.get("/ready"))
    for module in ("reject", "shed", "queue", "free"):
        node.post("/control/pause", {"scope": f"module:{module}"})
    free = [node.dispatch("free", priority=-5) for _ in range(3)]
    with ThreadPoolExecutor(6) as pool:
        statuses = [response.status for response in pool.map(submit, ["reject"] * 6)]
        assert sorted(statuses) == [202, 202, 429, 429, 429, 429], statuses

        kept, low = node.dispatch("shed", priority=1), node.dispatch("shed")
        assert (submit("shed").status, submit("shed", priority=1).status) == (429, 202)
        assert [node.run(run)["state"] for run in [low, kept, *free]] == ["cancelled", *["queued"] * 4]

        first, _ = node.dispatch("queue"), node.dispatch("queue")
        waiting = pool.submit(submit, "queue")
        wait_until("a waiting caller", lambda: enforced("queue", "queue"))
        assert not waiting.done()
        node.post(f"/runs/{first}/cancel")
        assert waiting.result().status == 202
    assert (enforced("reject", "reject"), enforced("shed", "shed"), enforced("shed", "reject")) == (4, 1, 1)
    metrics = node.get("/metrics")
    assert [series(metrics, f'mocra_module_queue_depth{{module="{m}"}}') for m in ("shed", "free")] == [2, 3]
    assert series(metrics, 'mocra_limits_enforced_total{policy="shed"}') == 1


def test_module_queues(lab: Lab) -> None:
    check_module_queues(lab.node("n", queue_config(lab)).start())


def test_module_queues_in_a_cluster(lab: Lab) -> None:
    check_module_queues(lab.cluster(1, queue_config(lab)).nodes[0])
