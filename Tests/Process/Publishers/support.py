"""What the tests of signed requests and usage preferences share."""

import gzip
import json
import time
from collections.abc import Callable
from email.message import Message
from pathlib import Path
from typing import Any, NamedTuple

from Content.sites import (
    FAST,
    Handler,
    Reply,
    Site,
    crawl,
    files_in,
    links,
    read_items,
    redirect,
    run,
    start,
    warnings,
)
from harness import Lab, Node, Skip, site_module, toml, wait_until

__all__ = [
    "FAST",
    "Lab",
    "Node",
    "Reply",
    "Skip",
    "crawl",
    "files_in",
    "links",
    "read_items",
    "redirect",
    "run",
    "site_module",
    "start",
    "wait_until",
    "warnings",
]

RENDER = (
    "--render=always",
    "--set=downloaders.browser.wait_ms=90000",
    "--set=downloaders.browser.timeout_ms=500000",
)


class Seen(NamedTuple):
    method: str
    url: str
    headers: Message
    at: float


class Recorder(Handler):
    server: "Origin"

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append(
            Seen(self.command, self.server.url + self.path, self.headers, time.monotonic())
        )
        if self.path in self.server.routes:
            self.server.pages[self.path] = self.server.routes[self.path](self.headers)
        super().do_GET()

    do_POST = do_GET


class Origin(Site):
    """A site that keeps its requests whole."""

    def __init__(self, lab: Lab, pages: dict[str, Reply], host: str = "127.0.0.1") -> None:
        self.seen: list[Seen] = []
        # The paths whose reply depends on the request's headers.
        self.routes: dict[str, Callable[[Message], Reply]] = {}
        super().__init__(lab, pages, host)
        self.RequestHandlerClass = Recorder


def text(body: str) -> Reply:
    return Reply(body, "text/plain")


def data(value: Any, **options: Any) -> Reply:
    return Reply(json.dumps(value), "application/json", **options)


def archive(lab: Lab) -> bytes:
    return gzip.decompress((lab.directory / "pages.warc.gz").read_bytes())


def module_file(lab: Lab, *modules: dict[str, Any]) -> str:
    (lab.directory / "module.toml").write_text(f"modules = {toml(list(modules))}\n")
    return "--module=module.toml"


def require_browser() -> None:
    if not Path("/usr/lib/chromium/chromium-headless-shell").exists():
        raise Skip("chromium-headless-shell is not installed: run scripts/bootstrap --test")
