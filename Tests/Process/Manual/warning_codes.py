"""docs/warnings.md has every warning code of the sources."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from harness import ROOT

# The ways in which the sources make a warning.
PLANTED = {
    "Sources/Literal.swift": 'CrawlWarning(code: "planted_code", cause: "a, (b)", remedy: "c \\(d("e"))")',
    "Sources/Constant.swift": 'let newCode = "planted_code"\nCrawlWarning(code: Self.newCode, cause: text)',
    "Sources/Chosen.swift": 'let name = isNew ? "planted_code" : old\nCrawlWarning(code: name, cause: text)',
    "python/mocra_crawler/planted.py": 'warn(CrawlWarning("planted_code", "a cause", "a remedy"))',
}


def check(*options: str | Path) -> subprocess.CompletedProcess[str]:
    command = [ROOT / "scripts/generate-warning-reference", "--check", *options]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_the_reference_has_every_warning_code() -> None:
    done = check()
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("name", PLANTED)
def test_a_code_that_the_reference_lacks_fails_the_check(tmp_path: Path, name: str) -> None:
    for folder in ("Sources", "python/mocra_crawler"):
        shutil.copytree(ROOT / folder, tmp_path / folder, copy_function=os.symlink)
    for folder in ("docs", "scripts"):
        (tmp_path / folder).symlink_to(ROOT / folder)
    (tmp_path / name).write_text(PLANTED[name])
    done = check("--root", tmp_path)
    assert done.returncode == 1 and "planted_code" in done.stderr, done.stderr
