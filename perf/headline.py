#!/usr/bin/env python3
"""Writes the tables of docs/performance.md, and the README's figures and chart, from measure.py's results.

The page marks each table with `<!-- results/NAME.json -->` and `<!-- end -->`. A table without its file stays
as it is.
"""

import argparse
import itertools
import json
import re
import statistics
import sys
import textwrap
from pathlib import Path
from typing import Any, NamedTuple

import chart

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
    "aged": [
        "stored_urls",
        "cpu_us_per_page",
        "cpu_us_per_new_url",
        "peak_mib",
        "disk_bytes_per_url",
        "resume_cpu_seconds",
    ],
    "web": ["page_kib", "cpu_us_per_domain", "cpu_us_per_page", "pages_per_second", "peak_mib"],
    "site": ["cpu_us_per_page", "peak_mib"],
    "replay": ["cpu_us_per_page"],
    "instructions": ["instructions"],
    "fetch": ["cpu_us_per_request"],
    "client": ["cpu_us_per_request"],
    "codec": ["ns"],
    "raft": ["per_second", "failover_ms"],
    "cluster": ["cpu_us_per_page", "urls_per_page", "peak_mib"],
}
# For benchmarks with a peer: the pattern of mocra's series, and that of the peer's series for its `key`.
SUFFIXED = (r"(?P<title>(?P<key>.+)), (mocra|FetchClient|3 nodes)", "{key}, (.+)")
CODEC_PEERS = "(?:{key}, )?((?<=, )msgspec|msgpack-c(?= ))(?: {key})?"
PAIRS = dict.fromkeys(["site", "replay", "fetch", "client", "cluster"], SUFFIXED) | {
    "codec": (r"(?P<title>(?P<key>(\w+ )?(en|de)code)(?!, msgspec).*)", CODEC_PEERS),
    "raft": (r"mocra, (?P<title>(?P<key>.+))", "(etcd), {key}"),
}
# The benchmark and the workload behind each bar of the README's chart.
BARS = {
    "Crawl a site's titles": ("site", "Titles"),
    "Scrape a site with selectors": ("site", "Two CSS selectors and an XPath"),
    "Crawl a site into Markdown": ("site", "Markdown"),
    "Archive to main text": ("replay", "The main content as text"),
    "Archive to whole-page Markdown": ("replay", "The whole page as Markdown alone"),
    "Archive to fields": ("replay", "Three selectors"),
    "Fetch 1 KiB over HTTP/1.1": ("fetch", "HTTP/1.1 1 KiB, 64 connections"),
    "Call a service over TLS": ("client", "https 1 KiB"),
    "Encode MessagePack": ("codec", "encode"),
}
# The workload of the capacity benchmark behind each of the README's rates, by the words that follow the rate.
README_RATES = {"for their titles": "Titles", "into WARC": "WARC", "into Markdown": "Markdown"}


class Comparison(NamedTuple):
    workload: str
    peer: str
    ours: Json
    theirs: Json

    def ratios(self) -> list[float]:
        return [one / other for one, other in zip(self.ours["rounds"], self.theirs["rounds"], strict=True)]

    def ratio(self) -> str:
        """The median of the rounds' ratios, in bold if it is a loss."""
        median = round(statistics.median(self.ratios()), 2)
        is_loss = {"lower": median > 1, "higher": median < 1}.get(self.ours.get("better", ""))
        return f"**{median:.2f}**" if is_loss else f"{median:.2f}"


def number(value: float) -> str:
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def heading(measure: Json) -> str:
    return f"{measure['title']} ({measure['unit']})".removesuffix(" ()")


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
    if result["busy_before"] > 0.25 or result.get("disturbed"):
        return "the machine was busy"
    if result["failures"]:
        return f"it has failures: {result['failures'][0]}"
    return "its peer was not measured" if result["benchmark"] in PAIRS and not comparisons(result) else None


def version(result: Json) -> str:
    return str(result["versions"].get("mocra") or result["versions"]["mocra-bench"])


def measures(result: Json) -> dict[str, dict[str, Json]]:
    return {row["name"]: {one["name"]: one for one in row["measures"]} for row in result["series"]}


def comparisons(result: Json) -> list[Comparison]:
    own_pattern, peer_pattern = PAIRS[result["benchmark"]]
    found = []
    for (name, ours), (other, theirs) in itertools.permutations(measures(result).items(), 2):
        own = re.fullmatch(own_pattern, name)
        if own and (peer := re.fullmatch(peer_pattern.format(key=re.escape(own["key"])), other)):
            columns = [column for column in COLUMNS[result["benchmark"]] if column in ours]
            found += [Comparison(own["title"], peer[1], ours[column], theirs[column]) for column in columns]
    return found


def compared_lines(result: Json) -> list[list[str]]:
    lines = [["Workload", "Measure", "mocra", "Peer", "Ratio"], ["---", "---", "---:", "---", "---"]]
    for row in comparisons(result):
        ours, theirs = (number(statistics.median(side["rounds"])) for side in (row.ours, row.theirs))
        ratio = f"{row.ratio()} ({min(row.ratios()):.2f}–{max(row.ratios()):.2f})"
        lines.append([row.workload, heading(row.ours), ours, f"{row.peer}: {theirs}", ratio])
    return lines


def own_lines(result: Json) -> list[list[str]]:
    rows = {name.removesuffix(", mocra"): row for name, row in measures(result).items()}
    known = {name: measure for row in rows.values() for name, measure in row.items()}
    names = [name for name in COLUMNS[result["benchmark"]] if name in known]
    lines = [["Workload", *(heading(known[name]) for name in names)]]
    lines += [["---", *["---:"] * len(names)]]
    lines += [[title, *(cell(row.get(name)) for name in names)] for title, row in rows.items()]
    return lines


def table(result: Json) -> str:
    lines = compared_lines(result) if result["benchmark"] in PAIRS else own_lines(result)
    machine = result["machine"]
    rounds = result["parameters"]["rounds"]
    basis = "One round" if rounds == "1" else f"Medians of {rounds} rounds"
    source = (
        f"{basis} with mocra {version(result)}, on "
        f"{machine['cores']} cores of {machine['cpu']} with Linux {machine['kernel'].partition('-')[0]}."
    )
    limits = [note.partition(". ")[0] + "." for note in result["notes"] if note.startswith("Limit: ")]
    text = textwrap.fill(" ".join([source, *limits]), 120)
    return "\n" + "".join(f"| {' | '.join(line)} |\n" for line in lines) + f"\n{text}\n\n"


def load(path: Path) -> Json | None:
    if not path.exists():
        return None
    result: Json = json.loads(path.read_text(encoding="utf-8-sig"))
    if reason := objection(result):
        sys.exit(f"{path} cannot be published: {reason}")
    return result


def bars(results: Path) -> list[chart.Bar]:
    """Where a workload has several peers, its bar is against the fastest."""
    found = []
    for job, (benchmark, workload) in BARS.items():
        if result := load(results / f"{benchmark}.json"):
            time = COLUMNS[benchmark][0]
            rows = [row for row in comparisons(result) if row.workload == workload]
            rows = [row for row in rows if row.ours["name"] == time]
            if not rows:
                sys.exit(f"{benchmark}.json has no {time} for {workload}")
            ratio, peer = max((round(statistics.median(row.ratios()), 2), row.peer) for row in rows)
            found.append(chart.Bar(job, peer, ratio))
    return found


def readme_line(line: str, results: Path) -> str:
    """Replaces the known rates."""
    for words, workload in README_RATES.items():
        if f"pages/s {words}" in line and (result := load(results / "capacity.json")):
            rate = statistics.median(measures(result)[f"{workload}, 2 loops"]["pages_per_second"]["rounds"])
            line = re.sub(rf"[\d,.]+(?= pages/s {words})", number(rate), line)
    return line


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--results", type=Path, default=HERE / "results", help="directory of saved results")
    parser.add_argument("--page", type=Path, help="edit only this page, or this chart")
    parser.add_argument("--check", action="store_true", help="fail if the page is out of date; do not write")
    options = parser.parse_args()

    def fill(block: re.Match[str]) -> str:
        result = load(options.results / block[2])
        return block[1] + table(result) + block[3] if result else block[0]

    pages = [HERE.parent / name for name in ("docs/performance.md", "README.md", "docs/images/speed.svg")]
    for page in [options.page] if options.page else pages:
        old = page.read_text(encoding="utf-8")
        if page.suffix == ".svg":
            new = chart.draw(bars(options.results))
        else:
            new = "\n".join(readme_line(line, options.results) for line in BLOCK.sub(fill, old).split("\n"))
        if not options.check:
            page.write_text(new, encoding="utf-8")
        elif new != old:
            sys.exit(f"{page} is out of date: run perf/headline.py")


if __name__ == "__main__":
    main()
