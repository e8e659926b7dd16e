"""Runs mocra nodes as real processes, and talks to their APIs.

    def test_example(lab: Lab) -> None:
        origin = lab.origin()
        cluster = lab.cluster(3, {"modules": [site_module("pages", origin.url(1, pages=5))]})
        run = cluster.nodes[0].dispatch("pages")
        cluster.nodes[1].wait_for_run(run)

A `Lab` owns every process and file of one test. `lab.node` makes a node without Raft.
"""

import argparse
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from origin import Origin
from postgres import Postgres
from serving import Script, Server

ROOT = Path(__file__).resolve().parents[3]
MOCRA = os.path.abspath(os.environ.get("MOCRA_TEST_BINARY") or ROOT / ".build/debug/mocra")
# True in the process that runs a test with the marker `unshare`.
IS_UNSHARED = "MOCRA_TEST_UNSHARED" in os.environ
KEY = "cluster-tests-0123456789abcdef0123456789"
Config = dict[str, Any]

BASE_CONFIG: Config = {
    "name": "test",
    "node": {"io_threads": 1, "parser_threads": 1},
    "api": {"api_key": KEY, "rate_limit": 100_000},
    "download_config": {"address_policy": "any"},
    "politeness": {"delay_ms": 0, "robots": "ignore", "adaptive": False},
    "store": {"disk_reserve": 0, "block_cache_mb": 8},
}
# Short, so that failover takes seconds, but long enough for a debug build on a busy machine.
RAFT_CONFIG: Config = {
    "raft": {"heartbeat_interval_ms": 50, "election_timeout_ms": 600, "lease_ms": 3000, "grace_ms": 1000},
    "cache": {"backend": "raft_rocksdb"},
}
# For tests in which no node fails. On an overloaded machine, the timeouts above cause elections without end.
STEADY_RAFT: Config = {"raft": {"election_timeout_ms": 3000, "lease_ms": 30_000}}


class Skip(unittest.SkipTest):
    """The machine lacks something that the test needs."""


class Unreachable(Exception):
    """A request got no response. If `sent`, the node may still have acted on it."""

    def __init__(self, message: str, sent: bool) -> None:
        super().__init__(message)
        self.sent = sent


class Response(NamedTuple):
    status: int
    body: Any
    headers: http.client.HTTPMessage


def wait_until(what: str, condition: Callable[[], Any], timeout: float = 60, interval: float = 0.1) -> Any:
    """Returns the first true result of `condition`. A failed assertion or request counts as false."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            if last := condition():
                return last
        except (Unreachable, AssertionError) as error:
            last = error
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {timeout} s for {what}; last result: {last!r}")
        time.sleep(interval)


_port_claims: list[socket.socket] = []


def free_port() -> int:
    """A port below the ephemeral range, so that no outgoing connection takes it while its node is down."""
    while True:
        port = 10_000 + int.from_bytes(os.urandom(2)) % 20_000
        with socket.socket(socket.AF_UNIX) as claim, socket.socket() as probe, contextlib.suppress(OSError):
            # Suites run concurrently. An abstract socket reserves the number in this network namespace.
            claim.bind(f"\0mocra-test-port-{port}")
            probe.bind(("127.0.0.1", port))
            _port_claims.append(claim.dup())
            return port


def merged(*configs: Config | None) -> Config:
    """Merges tables recursively. Later values win, and None removes a key."""
    result: Config = {}
    for config in configs:
        for key, value in (config or {}).items():
            if value is None:
                result.pop(key, None)
            else:
                result[key] = merged(result.get(key), value) if isinstance(value, dict) else value
    return result


def toml(value: Any) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{json.dumps(key)} = {toml(item)}" for key, item in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml, value)) + "]"
    return json.dumps(str(value) if isinstance(value, Path) else value)


def site_module(name: str, *seeds: str, **keys: Any) -> Config:
    """A module that follows every link and emits {url, title} per page. `keys` are further module keys."""
    fields = {"url": {"value": "{{page.url}}"}, "title": {"css": "h1::text", "required": True}}
    step = {"key": "page", "follow": ["css:a"], "fields": fields}
    return {"name": name, "start": list(seeds), "nodes": [step], **keys}


class Node:
    """One `mocra run` process. Changes to `config`, `environment` and `prefix` apply at the next start."""

    def __init__(self, lab: "Lab", name: str, config: Config | None, host: str, prefix: Sequence[str]):
        self.binary, self.name, self.host, self.port = lab.binary, name, host, free_port()
        self.directory = Path(tempfile.mkdtemp(prefix=f"{name}-", dir=lab.directory))
        self.data = self.directory / "data"
        self.api = f"http://{host}:{self.port}"
        own = {
            "node": {"data_dir": self.data},
            "api": {"bind": host, "port": self.port},
            "crawler": {"node_id": name},
        }
        self.config = merged(BASE_CONFIG, own, config)
        self.environment: dict[str, str] = {}
        # A command that execs the node, such as `nsenter`.
        self.prefix = list(prefix)
        self.process: subprocess.Popen[bytes] | None = None

    def __repr__(self) -> str:
        return self.name

    def configure(self, config: Config) -> None:
        self.config = merged(self.config, config)

    def write_config(self) -> Path:
        path = self.directory / "mocra.toml"
        path.write_text("".join(f"{key} = {toml(value)}\n" for key, value in self.config.items()))
        return path

    def start(self, *arguments: str, wait: bool = True) -> "Node":
        """Starts the process and, with `wait`, waits until its API responds."""
        assert not self.is_running, f"{self} is already running"
        path = self.write_config()
        with open(self.directory / "log", "ab") as log:
            self.process = subprocess.Popen(
                [*self.prefix, self.binary, "run", str(path), *arguments],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self.directory,
                env=os.environ | self.environment,
            )
        if wait:
            self.wait_live()
        return self

    def wait_live(self) -> None:
        wait_until(f"the API of {self}", lambda: not self.is_running or self.get("/live") is not False)
        assert self.is_running, f"{self} exited at start-up:\n{self.log[-2000:]}"

    @property
    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def signal(self, number: int) -> None:
        assert self.process
        self.process.send_signal(number)

    def wait_exit(self, timeout: float = 60) -> int:
        assert self.process
        return self.process.wait(timeout)

    def stop(self) -> int:
        """Stops the node gracefully, and returns its exit code."""
        self.signal(signal.SIGTERM)
        return self.wait_exit()

    def kill(self) -> None:
        if self.is_running:
            self.signal(signal.SIGKILL)
            self.wait_exit()

    def wipe(self) -> None:
        """Kills the node and deletes its data directory."""
        self.kill()
        shutil.rmtree(self.data)

    @property
    def log(self) -> str:
        """The output of all starts."""
        path = self.directory / "log"
        return path.read_text(errors="replace") if path.exists() else ""

    def request(
        self, method: str, path: str, body: Any = None, headers: Config | None = None, timeout: float = 30
    ) -> Response:
        """Sends one request. The response body is parsed if it is JSON."""
        headers = {"Authorization": f"Bearer {KEY}", **(headers or {})}
        if body is not None:
            headers["Content-Type"] = "application/json"
        connection, sent = http.client.HTTPConnection(self.host, self.port, timeout=timeout), False
        try:
            connection.connect()
            sent = True
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            raise Unreachable(f"{self}: {method} {path}: {error!r}", sent) from None
        finally:
            connection.close()
        is_json = "json" in response.headers.get("Content-Type", "")
        return Response(response.status, json.loads(text) if is_json else text, response.headers)

    def call(self, method: str, path: str, body: Any = None, headers: Config | None = None) -> Any:
        """Sends a request that must succeed, and returns the response body."""
        response = self.request(method, path, body, headers)
        assert response.status < 300, f"{self}: {method} {path}: {response.status} {response.body}"
        return response.body

    def get(self, path: str) -> Any:
        return self.call("GET", path)

    def post(self, path: str, body: Any = None) -> Any:
        return self.call("POST", path, body)

    def pages(self, path: str, field: str) -> list[Any]:
        """All entries of a paged list."""
        path += ("&" if "?" in path else "?") + "limit=1000"
        page = self.get(path)
        entries = page[field]
        while page.get("next"):
            page = self.get(f"{path}&cursor={page['next']}")
            entries += page[field]
        return entries

    def dispatch(self, module: str, **fields: Any) -> str:
        """Dispatches a run and returns its id. Retries 503 under one idempotency key."""
        body = {"module": module, "idempotency_key": os.urandom(8).hex(), **fields}

        def attempt() -> Response:
            response = self.request("POST", "/tasks/dispatch", body)
            assert response.status != 503, response.body
            return response

        response = wait_until(f"{self} to accept a run", attempt)
        assert response.status == 202, f"{self}: dispatch: {response.status} {response.body}"
        return response.body["run_id"]

    def run(self, run_id: str) -> Config:
        return self.get(f"/runs/{run_id}")

    def runs(self, query: str = "") -> list[Config]:
        return self.pages(f"/runs?{query}" if query else "/runs", "runs")

    def wait_for_run(self, run_id: str, state: str = "completed", timeout: float = 60) -> Config:
        def reached() -> Config:
            run = self.run(run_id)
            assert run["state"] == state, run
            return run

        return wait_until(f"run {run_id} to be {state}", reached, timeout)

    def metric(self, name: str) -> float | None:
        """The sum of a metric over its labels, or None if the node does not export it."""
        values = re.findall(rf"^{name}(?:{{.*}})? (\S+)$", self.get("/metrics"), re.MULTILINE)
        return sum(map(float, values)) if values else None

    def cli(self, *arguments: Any, check: bool = True) -> subprocess.CompletedProcess[str]:
        """Runs a `mocra` command against this node's API."""
        keys = self.directory / "key"
        keys.touch(0o600)
        keys.write_text(KEY + "\n")
        return run_mocra(self.binary, *arguments, "--api", self.api, "--key-file", keys, check=check)

    @property
    def raft_address(self) -> str:
        return self.config["raft"]["addr"]

    def status(self) -> Config:
        return self.get("/cluster/nodes")


def run_mocra(binary: str, *arguments: Any, check: bool = True) -> subprocess.CompletedProcess[str]:
    done = subprocess.run([binary, *map(str, arguments)], capture_output=True, text=True, timeout=180)
    assert not check or done.returncode == 0, f"mocra {arguments}: exit code {done.returncode}: {done.stderr}"
    return done


class Cluster:
    """Nodes that share a configuration and a Raft group."""

    def __init__(self, lab: "Lab", config: Config | None = None, tls: bool = False) -> None:
        self.lab, self.config = lab, merged(RAFT_CONFIG, config)
        self.certificates = Path(tempfile.mkdtemp(prefix="tls-", dir=lab.directory)) if tls else None
        self.nodes: list[Node] = []

    def add(self, name: str = "", host: str = "127.0.0.1", prefix: Sequence[str] = ()) -> Node:
        """Adds a node without starting it. Its peers are the nodes added before it."""
        return self.enroll(self.lab.node(name or f"n{len(self.lab.nodes) + 1}", None, host, prefix))

    def enroll(self, node: Node) -> Node:
        """Gives an existing node the cluster's configuration."""
        raft = {"addr": f"{node.host}:{free_port()}", "peers": [peer.raft_address for peer in self.nodes]}
        node.config = merged(node.config, self.config, {"raft": raft})
        if self.certificates:
            self.lab.mocra(
                "cluster", "certs", "--dir", self.certificates, "--cluster", node.config["name"], node.name
            )
            files = {"tls_cert": f"{node.name}.pem", "tls_key": f"{node.name}.key", "tls_ca": "ca.pem"}
            node.configure({"raft": {key: self.certificates / file for key, file in files.items()}})
        self.nodes.append(node)
        return node

    def link_peers(self) -> None:
        """Makes every node a peer of every other, so that none founds a cluster by itself."""
        for node in self.nodes:
            node.configure({"raft": {"peers": [peer.raft_address for peer in self.others(node)]}})

    def start(self) -> "Cluster":
        """Starts the nodes as in production: all have peers, and `cluster init` runs once."""
        self.link_peers()
        for node in self.nodes:
            node.start(wait=False)
        for node in self.nodes:
            node.wait_live()
        if len(self.nodes) > 1:
            self.nodes[0].cli("cluster", "init")
        self.wait_healthy()
        return self

    def others(self, *nodes: Node) -> list[Node]:
        return [node for node in self.nodes if node not in nodes]

    def named(self, name: str) -> Node:
        return next(node for node in self.nodes if node.name == name)

    def leader(self, among: Iterable[Node] | None = None, timeout: float = 60) -> Node:
        """Waits until the running nodes, or those given, agree on a leader that is one of them."""
        nodes = [node for node in among or self.nodes if node.is_running]

        def agreed() -> Node | None:
            names = {node.status().get("leader") for node in nodes}
            return next((node for node in nodes if names == {node.name}), None)

        return wait_until(f"a leader among {nodes}", agreed, timeout)

    def wait_healthy(self, timeout: float = 90) -> None:
        """Waits until the members are exactly `nodes`, all healthy and live, with a full set of voters."""
        voters = min(len(self.nodes), self.nodes[0].config["raft"].get("voters", 3))

        def healthy() -> bool:
            members = self.leader(timeout=1).status()["nodes"]
            assert sorted(m["name"] for m in members) == sorted(node.name for node in self.nodes), members
            assert all(m["healthy"] and m["live"] for m in members), members
            assert sum(m["role"] != "learner" for m in members) >= voters, members
            return True

        wait_until("a healthy cluster", healthy, timeout)


class Lab(contextlib.ExitStack):
    """The processes and files of one test. Register further clean-up with `callback`."""

    def __init__(self, options: argparse.Namespace) -> None:
        super().__init__()
        self.options, self.binary = options, MOCRA
        self.directory = Path(tempfile.mkdtemp(prefix="mocra-cluster-"))
        # Postgres runs as another user.
        self.directory.chmod(0o755)
        self.nodes: list[Node] = []

    def mocra(self, *arguments: Any, check: bool = True) -> subprocess.CompletedProcess[str]:
        return run_mocra(self.binary, *arguments, check=check)

    def node(
        self, name: str, config: Config | None = None, host: str = "127.0.0.1", prefix: Sequence[str] = ()
    ) -> Node:
        """A node without Raft, not yet started."""
        node = Node(self, name, config, host, prefix)
        self.nodes.append(node)
        self.callback(node.kill)
        return node

    def cluster(self, size: int, config: Config | None = None, tls: bool = False) -> Cluster:
        """A started, healthy cluster."""
        cluster = Cluster(self, config, tls)
        for _ in range(size):
            cluster.add()
        return cluster.start()

    def serve(self, script: Script, host: str = "127.0.0.1", port: int = 0, **options: Any) -> Server:
        server = Server(script, host, port, **options)
        self.callback(server.close)
        return server

    def origin(self, network: str = "127.0.1") -> Origin:
        origin = Origin(free_port(), network)
        self.callback(origin.close)
        return origin

    def postgres(self) -> Postgres:
        if not Postgres.programs():
            raise Skip("Postgres is not installed: run scripts/bootstrap --test")
        postgres = Postgres(self.directory / "postgres")
        self.callback(postgres.stop)
        postgres.start()
        return postgres
