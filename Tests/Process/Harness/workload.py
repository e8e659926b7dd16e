"""Background load on a cluster, and the checks of what the cluster did with it."""

import collections
import contextlib
import itertools
import random
import threading
import time
from collections.abc import Callable
from typing import Any

from harness import Cluster, Config, Lab, Node, Unreachable, site_module, wait_until
from linearizability import UNKNOWN, Operation, is_linearizable
from origin import Origin

HOSTS = range(101, 107)
PAGES = 6
CRON_SECONDS = 5
REQUEST_TIMEOUT = 2


def perform(node: Node, key: str, kind: str, argument: Any = None) -> Operation | None:
    """Sends one cache operation. Returns None if it cannot have had any effect."""
    method, path, body, field = "POST", f"/cache/{key}", None, None
    match kind:
        case "get":
            method, field = "GET", "value"
        case "set":
            method, body = "PUT", {"value": argument}
        case "delete":
            method = "DELETE"
        case "compare-and-set":
            path, field, body = f"{path}/{kind}", "swapped", {"value": argument[1]}
            if argument[0] is not None:
                body["expected"] = argument[0]
        case "increment":
            path, field, body = f"{path}/{kind}", "value", {}
    start = time.monotonic()
    indeterminate = None if kind == "get" else Operation(start, UNKNOWN, kind, argument, None, node.name)
    try:
        response = node.request(method, path, body, timeout=REQUEST_TIMEOUT)
    except Unreachable as error:
        return indeterminate if error.sent else None
    if response.status == 503:
        return indeterminate
    is_absent = response.status == 404 and kind in ("get", "delete")
    assert response.status < 300 or is_absent, f"{node}: {method} {path}: {response.status} {response.body}"
    result = response.body[field] if field and not is_absent else None
    return Operation(start, time.monotonic(), kind, argument, result, node.name)


class Workload:
    """Cache clients, a dispatcher and a cron schedule. Create the cluster with `config`."""

    def __init__(self, lab: Lab, origin: Origin, seed: int = 1) -> None:
        self.lab, self.origin, self.seed, self.postgres = lab, origin, seed, lab.postgres()
        # A run lasts about a second, so that faults hit runs in progress.
        origin.delay = 0.15
        hosts = [f"{origin.network}.{host}" for host in HOSTS]
        self.cron_url = origin.url(HOSTS[-1] + 1, "cron")
        self.config: Config = {
            "sinks": [self.postgres.sink()],
            "modules": [
                site_module("pages", origin.url(HOSTS[0]), options={"hosts": hosts}),
                site_module("tick", self.cron_url, cron=f"*/{CRON_SECONDS} * * * * *"),
            ],
            "crawler": {"task_concurrency": 2},
            # Often enough that a returning node needs a snapshot.
            "raft": {"snapshot_interval": 100},
        }
        self.histories: dict[str, list[Operation]] = collections.defaultdict(list)
        self.epochs = {"register": 0, "counter": 0}
        # Each dispatch's pages, and the run ids that responses gave for it, by idempotency key.
        self.offered: dict[str, list[str]] = {}
        self.accepted: dict[str, set[str]] = collections.defaultdict(set)
        self.errors: list[Exception] = []
        self.threads: list[threading.Thread] = []
        self.stopping, self.lock = threading.Event(), threading.Lock()
        self.created = time.time()

    def start(self, cluster: Cluster, clients: int = 6) -> None:
        self.cluster = cluster
        self.lab.callback(self.stop)
        for index in range(clients):
            self._spawn(self._use_cache, index)
        self._spawn(self._dispatch, clients)

    def stop(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def _spawn(self, client: Callable[[int, random.Random], None], index: int) -> None:
        def run() -> None:
            try:
                client(index, random.Random(f"{self.seed} {index}"))
            except Exception as error:
                self.errors.append(error)

        self.threads.append(threading.Thread(target=run))
        self.threads[-1].start()

    def _key(self, family: str) -> str:
        """Moves to a new key now and then, because each indeterminate write doubles the checker's work."""
        with self.lock:
            history = self.histories[f"{family}-{self.epochs[family]}"]
            if len(history) >= 200 or sum(operation.end == UNKNOWN for operation in history) >= 6:
                self.epochs[family] += 1
            return f"{family}-{self.epochs[family]}"

    def _use_cache(self, index: int, chance: random.Random) -> None:
        """Stays with one node, so that a minority keeps getting requests and a majority is never idle."""
        last_seen = None
        for number in itertools.count():
            if self.stopping.wait(chance.uniform(0, 0.4)):
                return
            nodes, value = list(self.cluster.nodes), f"{index}-{number}"
            family, kind, argument = chance.choice(
                [("register", "get", None)] * 4
                + [("register", "set", value), ("register", "compare-and-set", (last_seen, value))] * 2
                + [("register", "delete", None), ("counter", "increment", None), ("counter", "get", None)]
            )
            key = self._key(family)
            if operation := perform(nodes[index % len(nodes)], key, kind, argument):
                with self.lock:
                    self.histories[key].append(operation)
                if family == "register" and kind in ("get", "set"):
                    last_seen = operation.result or argument

    def _dispatch(self, _: int, chance: random.Random) -> None:
        """Sends each dispatch to two nodes, as a client would that lost a response."""
        for number in itertools.count():
            if self.stopping.wait(chance.uniform(1, 3)):
                return
            key = f"run{number}"
            self.offered[key] = self.origin.urls(HOSTS[number % len(HOSTS)], key, PAGES)
            body = {"module": "pages", "seeds": self.offered[key][:1], "idempotency_key": key}
            for node in chance.choices(list(self.cluster.nodes), k=2):
                with contextlib.suppress(Unreachable):
                    response = node.request("POST", "/tasks/dispatch", body, timeout=REQUEST_TIMEOUT)
                    assert response.status in (202, 503), f"{node}: dispatch: {response[:2]}"
                    if response.status == 202:
                        self.accepted[key].add(response.body["run_id"])

    def wait_for_progress(self) -> None:
        """Waits until the cluster has accepted another run."""
        before = len(self.accepted)
        wait_until("another accepted run", lambda: self.errors or len(self.accepted) > before)
        if self.errors:
            raise self.errors[0]

    def verify(self) -> None:
        """Stops the load and checks every guarantee. The cluster must be healthy."""
        self.stop()
        if self.errors:
            raise self.errors[0]
        node = self.cluster.leader()
        wait_until("the pause", lambda: node.post("/control/pause", {"scope": "module:tick"}))

        def settled() -> list[Config]:
            runs = node.runs()
            unfinished = [run for run in runs if run["state"] in ("queued", "running")]
            assert all(run["modules"] == ["tick"] for run in unfinished), unfinished
            return runs

        runs = wait_until("all dispatched runs to end", settled, timeout=180, interval=0.5)
        rows = collections.Counter(item["url"] for item in self.postgres.items())
        self._verify_cache(node)
        self._verify_runs([run for run in runs if run["modules"] == ["pages"]], rows)
        self._verify_cron(node, rows[self.cron_url])

    def _verify_cache(self, node: Node) -> None:
        for key, history in self.histories.items():
            # The last read shows whether acknowledged writes survived the later faults.
            history.append(wait_until(f"a read of {key}", lambda key=key: perform(node, key, "get")))
            lines = "\n".join(map(str, sorted(history, key=lambda operation: operation.start)))
            assert is_linearizable(history), f"the history of {key} is not linearizable:\n{lines}"
        ends = [operation.end for history in self.histories.values() for operation in history]
        unknown = ends.count(UNKNOWN)
        assert len(ends) - unknown > len(self.histories) * 2, "too few cache operations succeeded"
        print(f"  cache: {len(ends)} operations on {len(self.histories)} keys, {unknown} indeterminate")

    def _verify_runs(self, runs: list[Config], rows: collections.Counter[str]) -> None:
        by_key = {run["idempotency_key"]: run for run in runs}
        assert len(by_key) == len(runs), "an idempotency key has two runs"
        assert self.accepted, "no run was accepted"
        for key, ids in self.accepted.items():
            assert key in by_key, f"the accepted run {ids} is lost"
            assert ids == {by_key[key]["id"]}, f"{key} was accepted as {ids}, but is {by_key[key]['id']}"
        assert not (bad := [run for run in runs if run["state"] != "completed"]), bad
        expected = collections.Counter([url for key in by_key for url in self.offered[key]])
        found = collections.Counter({url: count for url, count in rows.items() if url != self.cron_url})
        assert found == expected, f"Postgres lacks {expected - found} and has too many of {found - expected}"
        refetched = sum(len(self.origin.requests(key)) > PAGES for key in by_key)
        print(f"  runs: {len(runs)} completed, {refetched} with repeated fetches; {found.total()} items")

    def _verify_cron(self, node: Node, items: int) -> None:
        runs = node.runs("module=tick")
        times = collections.Counter(run["idempotency_key"] for run in runs)
        assert times and max(times.values()) == 1, f"cron times by number of runs: {times.most_common(3)}"
        assert len(runs) <= (time.time() - self.created) / CRON_SECONDS + 1, f"{len(runs)} cron runs"
        # Each run stores one item, so a run that the list does not show would leave one too many.
        completed = sum(run["state"] == "completed" for run in runs)
        assert 0 < completed and len(runs) - 1 <= completed, runs
        assert completed - 1 <= items <= len(runs), f"{items} items from {len(runs)} cron runs"
        print(f"  cron: {len(runs)} times fired, each once")
