"""The resources that accounts share on a node.

`sharing.py` has the checks that clusters repeat.
"""

import contextlib
import hashlib
import json
import re
from concurrent.futures import ThreadPoolExecutor

from Accounts.support import (  # isort: skip
    Client,
    Config,
    Lab,
    Node,
    Response,
    base_config,
    merged,
    refusal,
    site_module,
    start,
    wait_until,
)

from Accounts import sharing
from namespaces import Namespace, run


def node_with(lab: Lab, config: Config | None = None) -> Node:
    return start(lab.node("node", merged(sharing.config(lab), config)))


def test_locks(lab: Lab) -> None:
    sharing.check_locks(lab, node_with(lab))


def test_run_slots(lab: Lab) -> None:
    sharing.check_turns(lab, node_with(lab, sharing.TWO_SLOTS))


def test_run_queue(lab: Lab) -> None:
    sharing.check_shedding(lab, node_with(lab, sharing.SHEDDING))


def test_crawl_history(lab: Lab) -> None:
    sharing.check_history(lab, node_with(lab))


def test_cache_capacity_and_disk_space(lab: Lab) -> None:
    node = node_with(lab, sharing.QUOTAS)
    sharing.check_storage_quota(lab, node)
    sharing.check_cache_quota(node)


def test_workers_and_connections(lab: Lab) -> None:
    """An account's settings bound the pages that it has in flight, and so its share of CPU and memory."""
    node, origin = node_with(lab, {"node": {"io_threads": 1}}), lab.origin()
    node.call("PUT", "/config/accounts/acme", {"settings": {"download_config.pool_size": 2}})
    for site in ("acme", "zeta"):
        origin.hold(site)
    runs = [
        Client(node, name).dispatch("pages", *(origin.url(host, name, 2, 1) for host in hosts))
        for name, hosts in (("acme", range(1, 7)), ("zeta", range(7, 13)))
    ]
    wait_until("zeta's requests", lambda: len(origin.requests("zeta")) == 6 and origin.requests("acme"))
    origin.release("zeta")
    node.wait_for_run(runs[1])
    assert len(origin.requests("acme")) <= 2
    origin.release("acme")
    node.wait_for_run(runs[0])


def test_task_streams(lab: Lab) -> None:
    module = site_module("tasks", stream={"max_backlog": 2})
    del module["start"]
    node, origin = node_with(lab, {"modules": [module]}), lab.origin()
    acme, zeta, result = Client(node, "acme"), Client(node, "zeta"), "/tasks/results/1?module=tasks"

    def send(client: Client, site: str, *ids: int) -> Response:
        tasks = [{"id": str(number), "url": origin.url(number, site, 1, 1)} for number in ids]
        return client.request("POST", "/tasks/batch", {"module": "tasks", "tasks": tasks})

    run = send(acme, "done", 1).body["run_id"]
    wait_until("acme's result", lambda: acme.get(result)["state"] == "completed")
    origin.hold("held")
    assert [send(acme, "held", 2, 3).status, send(acme, "held", 4).status] == [202, 429]
    assert send(zeta, "done", 1).status == 202
    wait_until("zeta's result", lambda: zeta.get(result)["state"] == "completed")
    assert node.call("DELETE", "/accounts/acme")["runs"] == 1 and not (node.data / "runs" / run).exists()
    assert [client.request("GET", result).status for client in (acme, zeta)] == [404, 200]


def test_circuit_breakers(lab: Lab) -> None:
    limits = {"breaker_failures": 2, "breaker_window_ms": 600_000, "breaker_open_ms": 600_000}
    modules = [site_module("strict", "http://127.0.0.1:1/", options={"max_errors": 1})]
    node, origin = node_with(lab, {"limits": limits, "modules": modules}), lab.origin()
    acme, zeta = Client(node, "acme"), Client(node, "zeta")
    broken = origin.urls(1, "broken", 4)
    origin.broken.update(broken)
    for _ in range(2):
        node.wait_for_run(acme.dispatch("strict", *broken), "limited")
    held = acme.dispatch("strict", origin.url(1))
    node.wait_for_run(zeta.dispatch("strict", origin.url(1)))
    assert "circuit breaker" in node.run(held)["waits_for"]
    assert 'mocra_breaker_state{limit_id="strict",state="open"} 1' in node.get("/metrics")
    node.call("PUT", "/control/readiness/module:strict", {"state": "ready"})
    node.wait_for_run(held)


def test_a_callers_delay_spaces_only_its_own_requests(lab: Lab) -> None:
    node, origin = node_with(lab, {"politeness": {"delay_ms": 300}}), lab.origin()
    acme, zeta = Client(node, "acme"), Client(node, "zeta")
    job = {"url": origin.url(1, "slow", 3), "sitemap": "skip", "delay": 60, "crawlEntireDomain": True}
    acme.call("POST", "/v2/crawl", job)
    (first,) = wait_until("the crawl's first request", lambda: origin.requests("slow"))
    for _ in range(2):
        zeta.call("POST", "/v2/scrape", {"url": origin.url(1, "quick"), "timeout": 15_000})
    # The operator's delay still applies between accounts, and between one account's scrapes.
    times = [first.time] + [request.time for request in origin.requests("quick")]
    assert len(times) == 3 and times[1] - times[0] >= 0.3 and times[2] - times[1] >= 0.3, times
    assert origin.requests("slow") == [first]
    wait_until("the crawl's links", lambda: node.runs("state=running")[0]["figures"]["ledger"]["queued"] == 2)


def test_a_caller_cannot_lift_its_settings(lab: Lab) -> None:
    node, url = node_with(lab), lab.origin().url(1, pages=5)

    def limit(entry: str, pages: int, **conditions: str) -> None:
        node.call("PUT", f"/config/{entry}", {"settings": {"frontier.max_pages": pages}, **conditions})

    def pages(account: str) -> int:
        run = Client(node, account).dispatch("pages", url, platform="bulk")
        wait_until("the run's end", lambda: node.run(run).get("ended_at"))
        return node.run(run)["figures"]["pages"]

    limit("accounts/zeta", 2)
    entries = {"platforms/bulk": {}, "modules/pages": {}, "profiles/all": {"platform": "bulk"}}
    for entry, conditions in entries.items():
        limit(entry, 4, **conditions)
        assert (pages("zeta"), pages("acme")) == (2, 4), entry
    limit("profiles/upgrade", 3, account="zeta")
    assert pages("zeta") == 3


def test_saved_files(lab: Lab) -> None:
    origin, modules = lab.origin(), []
    for name, directory in (("plain", "files"), ("named", "by/{account}/files")):
        modules.append(site_module(name, origin.url(1), files_dir=lab.directory / directory))
        modules[-1]["nodes"][0]["fields"] = {"copy": {"value": "{{page.url}}", "type": "file"}}
    node, saved = node_with(lab, {"modules": modules}), []
    for account, segment in (("", "-"), ("acme", "acme"), ("../x", "%2E.%2Fx")):
        for module, directory in (("plain", "files"), ("named", f"by/{segment}/files")):
            run = node.wait_for_run(node.dispatch(module, account=account))["id"]
            copy = json.loads((node.data / "runs" / run / "items.jsonl").read_text())["copy"]
            assert copy["path"].startswith(f"@{segment}/" if account and module == "plain" else "127."), copy
            saved.append((lab.directory / directory / copy["path"], copy["sha256"]))
        # The next account downloads other content from the same URL.
        origin.broken ^= {origin.url(1)}
    assert len({path for path, _ in saved}) == 6 and len({digest for _, digest in saved}) == 2
    for path, digest in saved:
        assert hashlib.sha256(path.read_bytes()).hexdigest() == digest, path


def test_scrape_slots_and_api_rate(lab: Lab) -> None:
    node, origin = node_with(lab, {"limits": {"accounts": [{"match": "acme", "max_runs": 1}]}}), lab.origin()
    acme, zeta = Client(node, "acme"), Client(node, "zeta")
    origin.hold("held")
    with ThreadPoolExecutor(1) as pool:
        held = pool.submit(acme.call, "POST", "/v2/scrape", {"url": origin.url(1, "held", 2, 1)})
        wait_until("the held scrape", lambda: origin.requests("held"))
        body = {"url": origin.url(2)}
        statuses = [client.request("POST", "/v2/scrape", body).status for client in (acme, zeta)]
        origin.release("held")
        assert statuses == [429, 200] and held.result()["success"]
    node.stop()
    node.configure({"api": {"rate_limit": 1}})
    node.start()
    wait_until("acme to exceed its rate", lambda: acme.request("GET", "/runs").status == 429, interval=0)
    assert zeta.request("GET", "/runs").status == 200


def samples(text: str) -> dict[str, float]:
    return {name: float(value) for name, value in re.findall(r"^mocra_account_(\S+) (\S+)$", text, re.M)}


def test_metrics_by_account(lab: Lab) -> None:
    node, origin = node_with(lab), lab.origin()
    acme, zeta = Client(node, "acme"), Client(node, "zeta")
    origin.broken.add(origin.url(1, pages=3, page=2))
    node.wait_for_run(acme.dispatch("pages", origin.url(1, pages=3)))
    zeta.call("POST", "/v2/scrape", {"url": origin.url(1)})
    node.post("/control/pause", {"scope": "module:pages"})
    acme.dispatch("pages", origin.url(1))
    own = samples(acme.get("/metrics/accounts"))
    assert own.pop('bytes_total{account="acme"}') == acme.get("/accounts/acme")["usage"]["bytes"] == 64
    assert own == {
        'pages_total{account="acme"}': 2,
        'items_total{account="acme"}': 2,
        'dead_urls_total{account="acme"}': 1,
        'runs{account="acme",state="queued"}': 1,
        'runs{account="acme",state="running"}': 0,
    }, own
    assert samples(node.get("/metrics/accounts"))['pages_total{account="zeta"}'] == 1
    assert node.request("GET", "/metrics/accounts", headers={"Authorization": ""}).status == 401
    node.call("DELETE", "/accounts/acme")
    assert "acme" not in node.get("/metrics/accounts")

    for number in range(260):
        node.post(f"/v2/scrape?account=guest-{number}", {"url": origin.url(1)})
    pages = {name: value for name, value in samples(node.get("/metrics/accounts")).items() if "pages" in name}
    assert len(pages) == 257 and pages['pages_total{account="*"}'] == 5 and sum(pages.values()) == 261


def test_latest_items(lab: Lab) -> None:
    sharing.check_latest_items(lab, [node_with(lab)])


def test_probes_report_a_full_disk(lab: Lab) -> None:
    mounts = Namespace(lab, "mount")
    config = base_config(lab) | {"limits": {"readiness_cache_ms": 50}}
    node = lab.node("node", config, prefix=mounts.prefix)
    node.data.mkdir()
    run(*mounts.prefix, "mount", "-t", "tmpfs", "-o", "size=128m,mode=700", "tmpfs", str(node.data))
    start(node)
    ballast = mounts.path(node.data / "ballast")
    with open(ballast, "wb", buffering=0) as file, contextlib.suppress(OSError):
        while file.write(bytes(1 << 20)):
            pass
    wait_until("readiness to fail", lambda: node.request("GET", "/ready").status == 503)
    ready, health = node.request("GET", "/ready"), node.request("GET", "/health")
    assert (ready.status, health.status) == (503, 503), (ready.body, health.body)
    assert "is full" in ready.body["checks"]["disk"]["error"]
    assert "is full" in health.body["components"]["store"]["error"]
    assert refusal(node.request("POST", "/tasks/dispatch", {"module": "pages"})) == (503, "not_ready")
    ballast.unlink()
    assert node.get("/health")["status"] == "up"
    node.wait_for_run(node.dispatch("pages", seeds=[lab.origin().url(1)]))
