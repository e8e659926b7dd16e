"""The figures of the README and of docs/performance.md are those of the saved results."""

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


def check(*options):
    command = [sys.executable, ROOT / "perf/headline.py", "--check", *options]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_the_published_figures_are_the_saved_ones():
    done = check()
    assert done.returncode == 0, done.stderr


def test_the_requests_per_document_are_those_of_the_table():
    readme, tables = ((ROOT / name).read_text() for name in ("README.md", "docs/performance.md"))
    wiki, wget, forum = re.findall(r"takes \[?(\d+(?:\.\d+)?)", readme)
    assert re.search(rf"\| MediaWiki [\d.]+ \| {wget} \| {wiki} \|", tables)
    assert f"| Spirit, a forum | {forum} |" in tables


def test_a_rate_that_has_drifted_is_noticed(tmp_path):
    page = tmp_path / "README.md"
    page.write_text((ROOT / "README.md").read_text().replace(" pages/s into WARC", "0 pages/s into WARC"))
    assert "is out of date" in check("--page", page).stderr


def test_a_bar_that_has_drifted_is_noticed(tmp_path):
    chart = tmp_path / "speed.svg"
    chart.write_text((ROOT / "docs/images/speed.svg").read_text().replace(">0.", ">1.", 1))
    assert "is out of date" in check("--page", chart).stderr
