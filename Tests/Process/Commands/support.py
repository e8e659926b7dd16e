"""What the tests of the commands' options, inputs and outputs share."""

import json
import sys
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "Reachability"))

from network import (  # noqa: E402
    FAST,
    Lab,
    Reply,
    Resolver,
    Site,
    main,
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


def run_tests(names: dict[str, Any]) -> None:
    main([test for name, test in names.items() if name.startswith("test_")])
