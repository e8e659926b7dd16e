"""Checks of shared resources that hold on a standalone node and in a cluster."""

import base64
import json
import random
from concurrent.futures import ThreadPoolExecutor

from Accounts.support import Client, Config, Lab, Node, base_config, refusal, site_module, wait_until

TWO_SLOTS = {"crawler": {"task_concurrency": 2}}
SHEDDING = {"limits": {"max_queue_depth": 2, "overflow_policy": "shed"}}
QUOTAS = {"limits": {"accounts": [{"match": "*", "cache_bytes_max": "64KiB", "retained_bytes_max": 200}]}}


def config(lab: Lab) -> Config:
    base, unused = base_config(lab), "http://127.0.0.1:1/"
    base["modules"] += [
        site_module("continuous", unused, revisit="1h..30d"),
        site_module("watched", unused, changes=True),
        site_module("locked", unused, changes=True, options={"lock": True}),
        site_module("narrow", unused, options={"max_queue_depth": 1, "overflow_policy": "shed"}),
    ]
    return base


def check_locks(lab: Lab, node: Node) -> None:
    """A history locks its module for one account. `lock = true` does so for all."""
    origin, acme, zeta = lab.origin(), Client(node, "acme"), Client(node, "zeta")
    first = node.wait_for_run(acme.dispatch("continuous", origin.url(1)), "running")["id"]
    second = acme.dispatch("continuous", origin.url(2))
    node.wait_for_run(zeta.dispatch("continuous", origin.url(3)), "running")
    assert "lock" in node.run(second)["waits_for"]
    acme.call("POST", f"/runs/{first}/cancel")
    node.wait_for_run(second, "running")

    origin.hold("held")
    node.wait_for_run(acme.dispatch("locked", origin.url(4, "held", 3)), "running")
    waiting = zeta.dispatch("locked", origin.url(5))
    assert "lock" in node.run(waiting)["waits_for"]
    origin.release("held")
    node.wait_for_run(waiting)


def check_turns(lab: Lab, node: Node) -> None:
    """With `TWO_SLOTS`, a free slot goes to the account that has fewer running runs."""
    origin, acme, zeta = lab.origin(), Client(node, "acme"), Client(node, "zeta")
    for site in ("first", "rest"):
        origin.hold(site)
    backlog = [acme.dispatch("pages", origin.url(n + 1, "rest" if n else "first", 3)) for n in range(4)]
    for run in backlog[:2]:
        node.wait_for_run(run, "running")
    late = zeta.dispatch("pages", origin.url(9))
    origin.release("first")
    node.wait_for_run(late)
    node.wait_for_run(backlog[2], "running")
    assert node.run(backlog[3])["state"] == "queued"


def check_shedding(lab: Lab, node: Node) -> None:
    """With `SHEDDING`, only an unbound key's priority drops a queued run."""
    url, acme, zeta = lab.origin().url(1), Client(node, "acme"), Client(node, "zeta")
    node.post("/control/pause", {"scope": "namespace"})
    # The first run fills its module's queue, and the second one the node's.
    queued = []
    for module in ("narrow", "pages"):
        queued.append(zeta.dispatch(module, url, priority=-1))
        urgent = {"module": module, "seeds": [url], "priority": 1000}
        assert refusal(acme.request("POST", "/tasks/dispatch", urgent)) == (429, "full")
    assert refusal(acme.request("POST", "/v2/batch/scrape", {"urls": [url]})) == (429, "full")
    assert [node.run(run)["state"] for run in queued] == ["queued", "queued"]
    for module, run in zip(("narrow", "pages"), queued, strict=True):
        node.dispatch(module, seeds=[url], priority=1000)
        node.wait_for_run(run, "cancelled")


def check_cache_quota(node: Node) -> None:
    """With `QUOTAS`, each account has room for two of these values, also when it writes all at once."""
    acme, zeta = Client(node, "acme"), Client(node, "zeta")
    value = base64.b64encode(random.Random(1).randbytes(23_000)).decode()

    def put(client: Client, key: int, seconds: int = 0) -> int:
        return client.request("PUT", f"/cache/{key}", {"value": value, "ttl_secs": seconds}).status

    with ThreadPoolExecutor(8) as pool:
        assert list(pool.map(lambda key: put(acme, key), range(8))).count(200) <= 2
    for key in range(8):
        acme.call("DELETE", f"/cache/{key}")
    assert [put(acme, key) for key in (0, 1, 2, 1)] == [200, 200, 507, 200]
    assert [put(zeta, 0), put(zeta, 1, seconds=1)] == [200, 200]
    wait_until("an expired value to make room", lambda: put(zeta, 2) == 200, timeout=20)
    node.stop()
    node.start()
    wait_until("the limit after a restart", lambda: put(acme, 2) == 507, timeout=20)


def fill_storage(node: Node, url: str) -> None:
    """A run's own limit also counts the headers, so one run need not fill the account."""
    acme = Client(node, "acme")
    while sum(run["figures"]["bytes"] for run in acme.get("/runs")["runs"]) < 200:
        node.wait_for_run(acme.dispatch("pages", url), "limited")


def check_storage_quota(lab: Lab, node: Node) -> None:
    """With `QUOTAS`, each run stops at the limit, and a full account can start no other."""
    url, acme = lab.origin().url(1, pages=50), Client(node, "acme")
    run = acme.dispatch("pages", url, idempotency_key="first")
    assert node.wait_for_run(run, "limited")["figures"]["pages"] < 50
    fill_storage(node, url)
    body = {"module": "pages", "seeds": [url]}
    assert refusal(acme.request("POST", "/tasks/dispatch", body)) == (403, "account_storage")
    assert refusal(acme.request("POST", "/v2/batch/scrape", {"urls": [url]}))[0] == 403
    assert acme.dispatch("pages", url, idempotency_key="first") == run
    node.wait_for_run(Client(node, "zeta").dispatch("pages", url), "limited")


def check_history(lab: Lab, node: Node) -> None:
    """Each account has its own history, and erasure removes only that one."""
    url = lab.origin().url(1, pages=3)

    def new_items(account: str) -> int:
        run = Client(node, account).dispatch("watched", url)
        return node.wait_for_run(run)["figures"]["changes"]["new"]

    assert [new_items(account) for account in ("acme", "zeta", "acme")] == [3, 3, 0]
    wait_until("the erasure", lambda: node.call("DELETE", "/accounts/acme"))
    assert [new_items(account) for account in ("acme", "zeta")] == [3, 0]


def check_latest_items(lab: Lab, nodes: list[Node]) -> None:
    origin = lab.origin()
    seeds = [origin.url(host) for host in range(1, 7)]
    run = nodes[0].wait_for_run(Client(nodes[0], "acme").dispatch("pages", *seeds))["id"]
    for node in nodes:
        items = Client(node, "acme").get(f"/runs/{run}/items")["items"]
        assert sorted(json.loads(item)["url"] for item in items) == seeds
        assert node.get(f"/runs/{run}/items?limit=2")["items"] == items[-2:]
