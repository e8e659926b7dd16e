"""The table of warning codes agrees with docs/warnings.md and with the sources."""

import re
import subprocess

from harness import MOCRA, ROOT

TABLE = ROOT / "Sources/Model/MocraSupport/Warnings"


def reference():
    command = [MOCRA, "config", "reference", "--warnings"]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def declared():
    return set(re.findall(r"^\| \[?`(\w+)`", reference(), re.MULTILINE))


def sources(pattern):
    return "".join(path.read_text() for path in ROOT.glob(pattern) if path.parent != TABLE)


def test_the_reference_is_the_table():
    assert (ROOT / "docs/warnings.md").read_text() == reference(), "run mocra config reference --warnings"


def test_every_code_of_the_sources_has_a_row():
    text = sources("Sources/**/*.swift") + sources("python/mocra_crawler/**/*.py")
    used = set(re.findall(r'CrawlWarning\(\s*(?:code: )?"(\w+)"', text))
    assert "pages_lost" in used and "spider_state" in used
    assert used - declared() == set()


def test_every_row_has_a_use():
    text = sources("Sources/**/*.swift") + sources("python/mocra_crawler/**/*.py")
    assert [code for code in declared() if f'"{code}"' not in text] == []
