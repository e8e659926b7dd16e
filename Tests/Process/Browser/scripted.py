"""A server for pages that need JavaScript, and helpers that the browser tests share."""

import json
import os
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness import Lab, Skip, site_module, toml, wait_until
from serving import Reply, Request, Server

__all__ = ["Lab", "Reply", "Request", "Skip", "site_module", "wait_until"]

SHELL = "/usr/lib/chromium/chromium-headless-shell"
FULL = "/usr/lib/chromium/chromium"
Item = dict[str, Any]


Route = Reply | Callable[[Request], Reply]


def page(script: str, body: str = "<div id=app></div>") -> Reply:
    return Reply(f"<!doctype html><body>{body}<script>(async () => {{ {script} }})()</script>")


def data(value: Any, **headers: str) -> Reply:
    headers = {name.replace("_", "-"): text for name, text in headers.items()}
    return Reply(json.dumps(value), "application/json", headers=headers)


class Site(Server):
    def __init__(self, lab: Lab, routes: dict[str, Route], host: str = "127.0.0.1") -> None:
        if not os.path.exists(SHELL):
            raise Skip("chromium-headless-shell is not installed: run scripts/bootstrap --test")
        self.routes = routes
        self.fallback: Route = Reply("Not found", status=404)
        self.requests: list[Request] = []
        super().__init__(self.respond, host)
        self.url = self.base_url
        lab.callback(self.close)

    def respond(self, request: Request) -> Reply:
        self.requests.append(request)
        route = self.routes.get(request.path.partition("?")[0], self.fallback)
        return route(request) if callable(route) else route

    def seen(self, path: str) -> list[Request]:
        return [seen for seen in self.requests if seen.path.partition("?")[0] == path]


def browser(**keys: Any) -> list[str]:
    return [
        f"--set=downloaders.browser.{key}={json.dumps(value).strip(chr(34))}" for key, value in keys.items()
    ]


# The limits leave room for a busy machine.
FAST = ["--allow-private", "--delay=0", "--disk-reserve=0", "--loops=2"]
FAST += browser(wait_ms=90_000, timeout_ms=500_000)
HEADING = "--select=h=css:h1::text"


def run(lab: Lab, *arguments: Any, code: int = 0, **options: Any) -> subprocess.CompletedProcess[str]:
    command = [lab.binary, *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, cwd=lab.directory, **options)
    assert done.returncode == code, f"{arguments}: exit code {done.returncode}\n{done.stdout}{done.stderr}"
    return done


def read_items(lab: Lab) -> list[Item]:
    return [json.loads(line) for line in (lab.directory / "items.jsonl").read_bytes().splitlines()]


def crawl(lab: Lab, *arguments: Any, code: int = 0) -> tuple[list[Item], Item]:
    """The items and the summary."""
    done = run(lab, "crawl", *FAST, "--fresh", "-o", "items.jsonl", "--json", *arguments, code=code)
    return read_items(lab), json.loads(done.stdout)


def module(lab: Lab, start: str, *steps: Item, **keys: Any) -> str:
    """Writes a module, and returns the flag for it."""
    declared = {"name": "test", "start": [start], "nodes": list(steps), **keys}
    (lab.directory / "module.toml").write_text(f"modules = {toml([declared])}\n")
    return "--module=module.toml"


def warnings(summary: Item) -> set[str]:
    """Without the one that depends on the machine."""
    return {warning["code"] for warning in summary["warnings"]} - {"browser_protection"}


def processes() -> dict[int, tuple[int, int]]:
    """The parent and the group of each process that has not ended."""
    found = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            fields = path.read_text().rpartition(")")[2].split()
        except OSError:
            continue
        if fields and fields[0] != "Z":
            found[int(path.parent.name)] = (int(fields[1]), int(fields[2]))
    return found


def browsers_of(parent: int) -> list[int]:
    return [pid for pid, (own_parent, _) in processes().items() if own_parent == parent]


def wait_until_gone(groups: list[int]) -> None:
    wait_until("the browsers to end", lambda: not any(group in groups for _, group in processes().values()))
