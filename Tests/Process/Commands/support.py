"""What the tests of the commands' options, inputs and outputs share."""

import json
import os
import subprocess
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


def preloading(lab: Lab, source: str) -> dict[str, str]:
    """An environment in which these C functions replace the system's, which they can call with `REAL`."""
    headers = [f"-include{name}.h" for name in ("dlfcn", "fcntl", "stdio", "sys/stat", "unistd")]
    macros = ["-D_GNU_SOURCE", "-DREAL(name)=((__typeof__(&name))dlsym(RTLD_NEXT, #name))"]
    library = str(lab.directory / "preloaded.so")
    command = ["gcc", "-shared", "-fPIC", *macros, *headers, "-x", "c", "-o", library, "-"]
    subprocess.run(command, input=source, text=True, check=True)
    return os.environ | {"LD_PRELOAD": library}
