"""What the tests of mocra-bench share."""

import json
import subprocess
import time
from pathlib import Path
from typing import Any

from harness import Lab, Skip, free_port, wait_until
from serving import Reply, Request

__all__ = ["Lab", "Skip", "free_port", "wait_until"]

Json = dict[str, Any]


def program(lab: Lab) -> Path:
    return Path(lab.binary).with_name("mocra-bench")


def bench(lab: Lab, *arguments: Any, code: int = 0, **options: Any) -> subprocess.CompletedProcess[str]:
    """Runs mocra-bench in the test's directory, and checks its exit code."""
    command = [program(lab), *map(str, arguments)]
    done = subprocess.run(command, cwd=lab.directory, capture_output=True, text=True, timeout=300, **options)
    assert done.returncode == code, f"exit code {done.returncode}:\n{done.stdout}\n{done.stderr}"
    return done


def saved(lab: Lab, name: str) -> Json:
    return json.loads((lab.directory / name).read_text())


def measures(result: Json, series: int = 0) -> dict[str, Json]:
    return {measure["name"]: measure for measure in result["series"][series]["measures"]}


def saturated_origin(lab: Lab, status: int) -> str:
    """A stand-in for an origin that reports its only core as more than fully used.

    A run against it names the origin as its limit, and so gives an estimate also on a busy machine.
    """

    def respond(request: Request) -> Reply:
        if request.path.endswith("/"):
            return Reply("<a href=0/>0</a><a href=1/>1</a>", "text/html", status)
        totals = {"cpu_seconds": 4 * time.monotonic(), "cores": 1, "page_kib": 1, "pages": 1, "bytes": 1024}
        return Reply(json.dumps(totals), "text/html")

    return f"127.0.0.1:{lab.serve(respond).port}"
