"""What the tests of accounts and regions share."""

import subprocess
from pathlib import Path
from typing import Any

from harness import (
    KEY,
    Cluster,
    Config,
    Lab,
    Node,
    Response,
    Skip,
    merged,
    site_module,
    toml,
    wait_until,
)

__all__ = [
    "KEY",
    "Cluster",
    "Config",
    "Lab",
    "Node",
    "Response",
    "Skip",
    "merged",
    "site_module",
    "wait_until",
]

BINDINGS = {
    "acme": "accounts=acme",
    "zeta": "write accounts=zeta",
    "both": "write accounts=acme,zeta",
    "reader": "read accounts=acme",
}


def base_config(lab: Lab) -> Config:
    """The bound keys, and modules that take their seeds from each dispatch."""
    keys = lab.directory / "keys"
    keys.touch(0o600)
    keys.write_text("".join(f"{name}-key {binding}\n" for name, binding in BINDINGS.items()))
    unused = "http://127.0.0.1:1/"
    approval = site_module("approval", unused)
    approval["nodes"] = [
        {"key": "page", "fields": {"url": {"value": "{{page.url}}"}}, "emit": False},
        {"key": "report", "request": {"url": "{{input.url}}?report"}, "wait": {"reason": "Publish?"}},
    ]
    approval["edges"] = [{"from": "page", "to": "report"}]
    modules = [site_module("pages", unused), site_module("cached", unused, options={"response_cache": 3600})]
    return {"api": {"api_key_file": keys, "scrape": True}, "modules": [*modules, approval]}


class Client:
    """Calls a node with one of the bound keys."""

    def __init__(self, node: Node, name: str) -> None:
        self.node, self.key = node, f"{name}-key"
        self.headers = {"Authorization": f"Bearer {self.key}"}

    def request(self, method: str, path: str, body: Any = None) -> Response:
        return self.node.request(method, path, body, self.headers)

    def call(self, method: str, path: str, body: Any = None) -> Any:
        return self.node.call(method, path, body, self.headers)

    def get(self, path: str) -> Any:
        return self.call("GET", path)

    def dispatch(self, module: str, *seeds: str, **fields: Any) -> str:
        return self.call("POST", "/tasks/dispatch", {"module": module, "seeds": seeds, **fields})["run_id"]

    def cli(self, lab: Lab, *arguments: Any, api: str = "") -> subprocess.CompletedProcess[str]:
        path = lab.directory / self.key
        path.touch(0o600)
        path.write_text(self.key + "\n")
        return lab.mocra(*arguments, "--api", api or self.node.api, "--key-file", path, check=False)


def start(node: Node) -> Node:
    node.start()
    wait_until(f"{node} to be ready", lambda: node.get("/ready"))
    return node


def refusal(response: Response) -> tuple[int, str]:
    """The status, and the error code in either API's format."""
    assert response.status >= 300, response.body
    return response.status, response.body.get("code") or response.body["error"]["code"]


def start_error(lab: Lab, node: Node) -> str:
    """Why a node does not start."""
    done = lab.mocra("run", node.write_config(), check=False)
    assert done.returncode in (2, 5), (done.returncode, done.stderr)
    return done.stderr


def write_directory(lab: Lab, regions: Config, name: str = "regions.toml") -> Path:
    path = lab.directory / name
    path.write_text(f"regions = {toml(regions)}\n")
    return path
