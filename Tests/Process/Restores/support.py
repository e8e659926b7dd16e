"""What the tests of restores have in common."""

import contextlib
import json
import os
import re
import sqlite3
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness import Config, Lab, Node, wait_until
from Recrawl.shop import Item, Shop


def mocra(lab: Lab, *arguments: Any, env: dict[str, str] | None = None, code: int = 0) -> str:
    """Runs a command, and returns all that it has printed."""
    command = [lab.binary, *map(str, arguments)]
    done = subprocess.run(
        command, capture_output=True, text=True, timeout=180, cwd=lab.directory, env=os.environ | (env or {})
    )
    assert done.returncode == code, f"{arguments}: exit code {done.returncode}: {done.stderr}"
    return done.stdout + done.stderr


def stream(lab: Lab, data: Path, destination: Any, *flags: Any, **options: Any) -> str:
    # A destination takes one backup per second.
    time.sleep(1.01 - time.time() % 1)
    return mocra(lab, "backup", "stream", "--data-dir", data, "--destination", destination, *flags, **options)


def backup_name(output: str) -> str:
    return re.findall(r"/(\d{8}T\d{6}Z): ", output)[0]


def restore(lab: Lab, node: Node, *source: Any) -> str:
    """Replaces the node's data directory, and starts the node. Returns what `restore` has printed."""
    node.wipe()
    output = mocra(lab, "restore", *source, "--data-dir", node.data, env=node.environment)
    node.start()
    return output


@contextlib.contextmanager
def stalled(shop: Shop, after: int) -> Iterator[threading.Event]:
    """The shop serves this many more pages. The next sets the event, and waits for the block's end.

    Its products differ only in digits, so a crawl sends test requests. Those are served, and not counted.
    """
    reached, released, start = threading.Event(), threading.Event(), len(shop.log)

    def hold(path: str) -> None:
        served = {entry[0] for entry in shop.log[start:] if shop.content(entry[0])}
        if len(served) >= after and path not in served and shop.content(path):
            reached.set()
            released.wait()

    shop.on_request = hold
    try:
        yield reached
    finally:
        shop.on_request = lambda _: None
        released.set()


def wait_idle(node: Node) -> None:
    wait_until("all runs", lambda: all(run["state"] == "completed" for run in node.runs()), timeout=120)


def warnings(run: Config) -> list[str]:
    """A shop of one page has no next link, which is of no interest here."""
    found = run["figures"].get("warnings", [])
    return [warning["code"] for warning in found if warning["code"] != "selector_unmatched"]


def table(path: Path, name: str = "items") -> list[Item]:
    with contextlib.closing(sqlite3.connect(path, timeout=30)) as database:
        return [json.loads(item) for (item,) in database.execute(f"SELECT item FROM {name} ORDER BY rowid")]


def sqlite_sinks(lab: Lab) -> list[Config]:
    """`all.sqlite` gets every change, and `current.sqlite` has one row per key."""
    return [
        {"type": "sqlite", "name": "all", "path": lab.directory / "all.sqlite"},
        {"type": "sqlite", "name": "current", "path": lab.directory / "current.sqlite", "upsert": True},
    ]


def current_prices(lab: Lab) -> dict[str, int]:
    return {item["url"]: item["price"] for item in table(lab.directory / "current.sqlite")}
