"""What the tests of the commands' options, inputs and outputs share."""

import json
from typing import Any

from Reachability.network import (
    FAST,
    Lab,
    Reply,
    Resolver,
    Site,
    read_items,
    record_headers,
    redirect,
    run,
    site_on_port,
    sites,
    wait_until,
)

__all__ = [
    "FAST", "Lab", "Reply", "Resolver", "Site", "read_items", "record_headers", "redirect", "run",
    "site_on_port", "sites", "wait_until",
]  # fmt: skip

NO_RETRIES = ("--set", "crawler.request_max_retries=0")
# Nothing listens on the discard port.
DEAD = "http://127.0.0.1:9/"


def write(lab: Lab, name: str, content: str | bytes) -> str:
    (lab.directory / name).write_bytes(content.encode() if isinstance(content, str) else content)
    return name


def lines(text: str) -> list[Any]:
    return [json.loads(line) for line in text.split("\n")[:-1]]
