"""A dense page within the size limit takes bounded memory."""

import re
import time
from pathlib import Path

import pytest
from Content.sites import FAST, Item, Lab, Reply, Site, read_items, start

pytestmark = [pytest.mark.slow, pytest.mark.release]

PEAK_MIB_MAX = 300
SCRIPT = "<title>Dense</title><script>" + "S=[1];" * 1_600_000 + "</script>"


def crawl_in_bounds(lab: Lab, page: str, *flags: str) -> Item:
    site = Site(lab, {"/": Reply(page)})
    process = start(lab, "crawl", site.url, *FAST, "-o", "items.jsonl", "--quiet", *flags)
    # The kernel's own figure for a child would include this process's peak from before the exec.
    peak = 0
    while process.poll() is None:
        if found := re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text()):
            peak = int(found[1]) // 1024
        time.sleep(0.005)
    print(f"  peak: {peak} MiB")
    assert 0 < peak < PEAK_MIB_MAX
    [item] = read_items(lab.directory / "items.jsonl")
    return item


def test_the_first_of_many_script_literals(lab: Lab) -> None:
    assert crawl_in_bounds(lab, SCRIPT, "--select", "a=js:S")["a"] == [1]


def test_a_search_for_all_script_literals_names_its_limit(lab: Lab) -> None:
    assert "limit of 100000 script literals" in str(crawl_in_bounds(lab, SCRIPT, "--select", "a[]=js:S"))


def test_a_table_of_many_rows(lab: Lab) -> None:
    page = "<title>Dense</title><table>" + "<tr><td>ab<td>cd" * 600_000 + "</table>"
    assert crawl_in_bounds(lab, page, "--content", "markdown")["markdown"].count("cd") == 600_000
