"""What the tests of signed requests and usage preferences share."""

import gzip
import json
from collections.abc import Callable
from email.message import Message
from pathlib import Path
from typing import Any

from Content.sites import (
    FAST,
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
from serving import Request

__all__ = [
    "FAST",
    "Lab",
    "Node",
    "Reply",
    "Request",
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


class Origin(Site):
    """A site that keeps its requests whole."""

    def __init__(self, lab: Lab, pages: dict[str, Reply], host: str = "127.0.0.1") -> None:
        self.seen: list[Request] = []
        # The paths whose reply depends on the request's headers.
        self.routes: dict[str, Callable[[Message], Reply]] = {}
        super().__init__(lab, pages, host)

    def respond(self, request: Request) -> Reply:
        self.seen.append(request)
        if request.path in self.routes:
            self.pages[request.path] = self.routes[request.path](request.headers)
        return super().respond(request)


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
