"""Calls every route in a node's OpenAPI document with another account's key.

A route must be listed in `SHARED` or in `Victim.probes`, or else refuse the key with 403. A new route
therefore fails the walk until somebody has decided what it does for a bound key.
"""

import http.client
import json
import re
from collections.abc import Callable
from typing import Any, NamedTuple
from urllib.parse import quote

from Accounts.support import Client, Lab, Node, refusal, wait_until

SHARED = re.compile(
    r"GET /v2/team/credit-usage|GET /\.well-known/http-message-signatures-directory|"
    r"GET /(|live|health|ready|metrics(/history)?|openapi\.json|dashboard/\w+\.\w+|regions/(local|directory))"
)


class Probe(NamedTuple):
    """A request about the victim's data, and the status that another account gets."""

    path: str
    status: int
    body: Any = None
    # For a response without one of the victim's markers: whether it reveals the victim's data.
    reveals: Callable[[Any], bool] | None = None


class Victim:
    """The account `acme`, with one of everything."""

    def __init__(self, lab: Lab, node: Node) -> None:
        self.origin = origin = lab.origin()
        self.client = client = Client(node, "acme")
        self.page, self.host = origin.url(11, "secret", 3), f"{origin.network}.12"
        origin.broken.update(origin.urls(11, "secret", 3)[1:])
        origin.hold("secretheld")
        self.ended = client.dispatch("cached", self.page)
        self.active = client.dispatch("pages", origin.url(12, "secretheld", 7))
        self.suspended = client.dispatch("approval", origin.url(13, "secretwaits"))
        job = origin.url(14, "secretjob")
        self.crawl = client.call("POST", "/v2/crawl", {"url": job, "sitemap": "skip"})["id"]
        urls = [job, "http://127.0.0.1:1/secret"]
        self.batch = client.call("POST", "/v2/batch/scrape", {"urls": urls})["id"]
        client.call("PUT", "/cache/cursor", {"value": "secret"})
        for run in (self.ended, self.crawl):
            node.wait_for_run(run)
        node.wait_for_run(self.suspended, "suspended")
        wait_until("a held request", lambda: len(origin.requests("secretheld")) > 1)
        self.letters = [each["id"] for each in client.get(f"/dlq/messages?run={self.ended}")["messages"]]
        (self.suspension,) = (each["id"] for each in client.get("/suspensions")["suspensions"])
        assert len(self.letters) == 2
        self.runs = [self.ended, self.active, self.suspended, self.crawl, self.batch]

    def markers(self, text: str) -> set[str]:
        return {each for each in ["acme", "secret", self.host, *self.runs, *self.letters] if each in text}

    def state(self) -> Any:
        """What no other account may change."""
        get = self.client.get
        states = [get(f"/runs/{run}")["state"] for run in self.runs[:4]]
        letters = get(f"/dlq/messages?run={self.ended}")
        return states, letters, get("/suspensions"), get("/cache/cursor"), self.origin.requests("intruder")

    @property
    def probes(self) -> dict[str, Probe]:
        url, letter = self.origin.url(15, "intruder"), f"/dlq/messages/{self.letters[0]}"
        cache, page = "/cache/cursor", quote(self.page, safe="")
        probes = {
            "POST /tasks/dispatch": Probe("/tasks/dispatch", 403, {"module": "pages", "account": "acme"}),
            "POST /tasks/batch": Probe(
                "/tasks/batch", 403, {"module": "pages", "account": "acme", "tasks": []}
            ),
            "GET /tasks/results/{id}": Probe("/tasks/results/1?module=pages&account=acme", 403),
            "GET /runs": Probe("/runs", 200),
            "GET /runs/{id}": Probe(f"/runs/{self.ended}", 404),
            "GET /runs/{id}/domains": Probe(
                f"/runs/{self.ended}/domains", 404, reveals=lambda body: bool(body.get("domains"))
            ),
            "GET /runs/{id}/queue": Probe(f"/runs/{self.active}/queue", 404),
            "GET /runs/{id}/logs": Probe(f"/runs/{self.ended}/logs", 404),
            "GET /runs/{id}/export/fetches": Probe(f"/runs/{self.ended}/export/fetches", 404),
            "GET /runs/{id}/export/domains": Probe(
                f"/runs/{self.ended}/export/domains", 404, reveals=lambda body: bool(body.get("domains"))
            ),
            "GET /runs/{id}/items": Probe(f"/runs/{self.ended}/items", 404),
            "POST /runs/{id}/cancel": Probe(f"/runs/{self.active}/cancel", 404),
            "POST /runs/{id}/retry-failed": Probe(f"/runs/{self.ended}/retry-failed", 404),
            "POST /runs/{id}/resume": Probe(f"/runs/{self.ended}/resume", 404),
            "POST /runs/{id}/stop": Probe(f"/runs/{self.active}/stop", 404),
            "DELETE /runs/{id}": Probe(f"/runs/{self.ended}", 404),
            "GET /why": Probe(f"/why?url={page}", 404),
            "GET /modules": Probe(
                "/modules", 200, reveals=lambda body: any(each["active_runs"] for each in body["modules"])
            ),
            "GET /dlq/messages": Probe(f"/dlq/messages?run={self.ended}", 200),
            "GET /dlq/messages/{id}": Probe(letter, 404),
            "POST /dlq/messages/{id}/requeue": Probe(f"{letter}/requeue", 409),
            "DELETE /dlq/messages/{id}": Probe(f"/dlq/messages/{self.letters[1]}", 409),
            "POST /dlq/requeue": Probe("/dlq/requeue", 200, {}, lambda body: body["done"] + body["gone"] > 0),
            "GET /dlq/stats": Probe("/dlq/stats", 200, reveals=lambda body: bool(body["kinds"])),
            "GET /suspensions": Probe("/suspensions", 200),
            "POST /suspensions/{id}/resume": Probe(
                f"/suspensions/{self.suspension}/resume", 404, {"decision": "approve"}
            ),
            "GET /frontier": Probe("/frontier", 200),
            "GET /frontier/{host}": Probe(f"/frontier/{self.host}", 404),
            "POST /frontier/urls": Probe("/frontier/urls", 404, {"run": self.active, "urls": [url]}),
            "GET /debug/cache/response/{key}": Probe(
                f"/debug/cache/response/{page}", 404, reveals=lambda body: "stored_at" in body
            ),
            "GET /cache/{key}": Probe(cache, 404),
            "PUT /cache/{key}": Probe(f"{cache}?account=acme", 403, {"value": "x"}),
            "DELETE /cache/{key}": Probe(cache, 200, reveals=lambda body: body["deleted"]),
            "POST /cache/{key}/compare-and-set": Probe(
                f"{cache}/compare-and-set", 200, {"expected": "secret", "value": "x"}, lambda b: b["swapped"]
            ),
            "POST /cache/{key}/increment": Probe(f"{cache}/increment?account=acme", 403, {}),
            "GET /observability/engine": Probe("/observability/engine", 200, reveals=has_activity),
            "GET /observability/logs": Probe("/observability/logs?limit=1000", 200),
            "GET /events": Probe("/events", 200),
            "GET /metrics/accounts": Probe("/metrics/accounts", 200),
            "GET /accounts": Probe("/accounts", 200),
            "GET /accounts/{account}": Probe("/accounts/acme", 403, reveals=lambda body: "usage" in body),
            "POST /v2/scrape": Probe("/v2/scrape?account=acme", 403, {"url": url}),
            "POST /v2/map": Probe("/v2/map?account=acme", 403, {"url": url}),
            "POST /v2/crawl": Probe("/v2/crawl?account=acme", 403, {"url": url}),
            "POST /v2/batch/scrape": Probe("/v2/batch/scrape?account=acme", 403, {"urls": [url]}),
        }
        for path, job in (("/v2/crawl", self.crawl), ("/v2/batch/scrape", self.batch)):
            for method, end in (("GET", ""), ("GET", "/errors"), ("DELETE", "")):
                probe = Probe(f"{path}/{job}{end}", 404, reveals=lambda body: body["success"])
                probes[f"{method} {path}/{{id}}{end}"] = probe
        return probes


def has_activity(view: Any) -> bool:
    depths = [queue["depth"] for queue in view["queues"]]
    return any([view["pages"], view["dead_letters"], *view["states"].values(), *view["errors"], *depths])


def read_events(client: Client, meanwhile: Callable[[], Any]) -> str:
    """The stream from before `meanwhile` until two samples after it."""
    connection = http.client.HTTPConnection(client.node.host, client.node.port, timeout=30)
    connection.request("GET", "/events", headers=client.headers)
    response = connection.getresponse()
    assert response.status == 200
    text = response.readline().decode()
    meanwhile()
    while '"message":"run ' not in text or text.count("event: engine") < 3:
        text += response.readline().decode()
    connection.close()
    return text


def check_events(victim: Victim, node: Node) -> None:
    """Each stream has its account's log lines, which shows that the other's were left out."""
    clients = {name: Client(node, name) for name in ("acme", "zeta")}
    runs: dict[str, str] = {}
    streams: dict[str, str] = {}

    def dispatch() -> None:
        for name, client in clients.items():
            runs[name] = client.dispatch("pages", victim.origin.url(16, "events"))
            node.wait_for_run(runs[name])

    streams["zeta"] = read_events(
        clients["zeta"], lambda: streams.update(acme=read_events(clients["acme"], dispatch))
    )
    assert runs["acme"] in streams["acme"] and runs["zeta"] not in streams["acme"]
    assert runs["zeta"] in streams["zeta"] and runs["acme"] not in streams["zeta"]
    assert victim.active in streams["acme"] and not victim.markers(streams["zeta"])


def walk(victim: Victim, nodes: list[Node]) -> None:
    paths, probes, before = nodes[0].get("/openapi.json")["paths"], victim.probes, victim.state()
    routes = {f"{method.upper()} {path}": paths[path][method] for path in paths for method in paths[path]}
    assert set(probes) <= set(routes), set(probes) - set(routes)

    def reveals(client: Client, route: str) -> tuple[int, bool]:
        probe = probes[route]
        response = client.request(route.split()[0], probe.path, probe.body)
        found = victim.markers(json.dumps(response.body))
        # An error may repeat what the request said.
        if response.status >= 400:
            found -= victim.markers(json.dumps(probe[:3]))
        return response.status, bool(found or probe.reveals and probe.reveals(response.body))

    for route, operation in routes.items():
        (method, path), scope = route.split(), operation["x-account-scope"]
        assert (scope == "shared") == bool(SHARED.fullmatch(route)), f"{route} is {scope}"
        assert (scope in ("run", "accounts")) == (route in probes), f"{route} is {scope}: add a probe"
        if route == "GET /events":
            continue
        # Clusters have no streams. Queues/streams.py reads results as their owner.
        if route in probes and method == "GET" and route != "GET /tasks/results/{id}":
            wait_until(
                f"{route} to show the owner its data",
                lambda route=route: any(reveals(Client(n, "acme"), route) == (200, True) for n in nodes),
            )
        for intruder in (Client(node, "zeta") for node in nodes):
            if scope == "node":
                response = intruder.request(method, re.sub(r"\{\w+\}", "acme", path))
                assert refusal(response) == (403, "key_scope"), route
            elif scope == "shared":
                assert not victim.markers(json.dumps(intruder.request(method, path).body)), route
            else:
                assert reveals(intruder, route) == (probes[route].status, False), route
    assert victim.state() == before

    # The requests that were refused above work for the owner.
    for route in (
        "DELETE /dlq/messages/{id}",
        "POST /dlq/messages/{id}/requeue",
        "POST /suspensions/{id}/resume",
        "POST /frontier/urls",
        "POST /cache/{key}/compare-and-set",
        "POST /v2/scrape",
    ):
        Client(nodes[-1], "acme").call(route.split()[0], probes[route].path, probes[route].body)
