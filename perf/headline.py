#!/usr/bin/env python3
"""Writes the headline tables of docs/performance.md from results that `mocra-bench --save` wrote.

The page marks each table with `<!-- results/NAME.json -->` and `<!-- end -->`. A table without its file stays
as it is.
"""

import argparse
import json
import re
import statistics
import sys
import textwrap
from pathlib import Path
from typing import Any

Json = dict[str, Any]

HERE = Path(__file__).resolve().parent
BLOCK = re.compile(r"(<!-- results/(\w+\.json) -->\n).*?(<!-- end -->)", re.DOTALL)
COLUMNS = {
    "capacity": [
        "pages_per_second",
        "cpu_us_per_page",
        "peak_mib",
        "network_mbit_per_second",
        "output_kib_per_page",
    ],
    "web": ["page_kib", "cpu_us_per_domain", "cpu_us_per_page", "pages_per_second", "peak_mib"],
}


def number(value: float) -> str:
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def cell(measure: Json | None) -> str:
    if measure is None:
        return ""
    rounds = measure["rounds"]
    spread = f" ({number(min(rounds))}–{number(max(rounds))})" if measure.get("better") == "higher" else ""
    return number(statistics.median(rounds)) + spread


def objection(result: Json) -> str | None:
    """Why the result is not fit to publish."""
    if result.get("format_version") != 1 or result["benchmark"] not in COLUMNS:
        return f"expected a saved result of {' or '.join(COLUMNS)}"
    if result["versions"]["build"] != "release":
        return "it is from a debug build"
    if result["busy_before"] > 0.25:
        return "the machine was busy"
    return f"it has failures: {result['failures'][0]}" if result["failures"] else None


def table(result: Json) -> str:
    rows = {
        series["name"].removesuffix(", mocra"): {measure["name"]: measure for measure in series["measures"]}
        for series in result["series"]
    }
    known = {name: measure for row in rows.values() for name, measure in row.items()}
    names = [name for name in COLUMNS[result["benchmark"]] if name in known]
    lines = [["Workload", *(f"{known[name]['title']} ({known[name]['unit']})" for name in names)]]
    lines += [["---", *["---:"] * len(names)]]
    lines += [[title, *(cell(row.get(name)) for name in names)] for title, row in rows.items()]
    machine = result["machine"]
    source = (
        f"Medians of {result['parameters']['rounds']} rounds with mocra {result['versions']['mocra']}, on "
        f"{machine['cores']} cores of {machine['cpu']} with Linux {machine['kernel'].partition('-')[0]}."
    )
    limits = [note.partition(". ")[0] + "." for note in result["notes"] if note.startswith("Limit: ")]
    text = textwrap.fill(" ".join([source, *limits]), 120)
    return "\n" + "".join(f"| {' | '.join(line)} |\n" for line in lines) + f"\n{text}\n\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--results", type=Path, default=HERE / "results", help="directory of saved results")
    parser.add_argument("--page", type=Path, default=HERE.parent / "docs/performance.md", help="page to edit")
    parser.add_argument("--check", action="store_true", help="fail if the page is out of date; do not write")
    options = parser.parse_args()

    def fill(block: re.Match[str]) -> str:
        path = options.results / block[2]
        if not path.exists():
            return block[0]
        result = json.loads(path.read_text(encoding="utf-8-sig"))
        if reason := objection(result):
            sys.exit(f"{path} cannot be published: {reason}")
        return block[1] + table(result) + block[3]

    old = options.page.read_text(encoding="utf-8")
    new = BLOCK.sub(fill, old)
    if not options.check:
        options.page.write_text(new, encoding="utf-8")
    elif new != old:
        sys.exit(f"{options.page} is out of date: run perf/headline.py")


if __name__ == "__main__":
    main()
