"""What the tests of mocra-bench share."""

import json
import subprocess
from pathlib import Path
from typing import Any

from harness import Lab, Skip, free_port, wait_until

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
