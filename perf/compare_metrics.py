#!/usr/bin/env python3
"""What metrics cost a node's crawl, in instructions that callgrind counts.

usage: compare_metrics.py MOCRA [ROUNDS] [PAGES]

A node crawls so many pages of an nginx with `telemetry.metrics_enabled` on and off, in turn. Pages are tiny,
so that nothing hides the cost, and go one at a time, so that batches are alike. Valgrind has no io_uring.
The loop's thread alone counts: the switch acts there, and the store's work varies by more than metrics cost.
"""

import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile

from compare_saturation import NODE, nginx, wait_for


def instructions(program, site, pages, enabled):
    with tempfile.TemporaryDirectory() as folder:
        # Without an API the module runs once.
        text = re.sub(r"\[api\][^[]*", "", NODE.format(folder=folder, port=0, site=site))
        pathlib.Path(folder, "mocra.toml").write_text(text)
        settings = [f"telemetry.metrics_enabled={enabled}", f"frontier.max_pages={pages}",
                    "politeness.per_host_concurrency=1", "politeness.adaptive=false",
                    "crawler.idle_stop_secs=1"]
        log = subprocess.run(
            ["valgrind", "--tool=callgrind", "--separate-threads=yes", f"--callgrind-out-file={folder}/n",
             program, "run", f"{folder}/mocra.toml", *(f"--set={setting}" for setting in settings)],
            env={**os.environ, "MOCRA_RING_DISABLE": "all"}, capture_output=True, text=True).stderr
        if f", {pages} pages" not in log:
            sys.exit(f"the crawl did not come to {pages} pages:\n{log}")
        threads = (path.read_text() for path in pathlib.Path(folder).glob("n-*"))
        loop = next(text for text in threads if " mocra_loop_turn" in text)
        return int(re.search(r"^totals: (\d+)", loop, re.M).group(1))


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    rounds = int(sys.argv[2]) if len(sys.argv) > 2 else 3
    pages = int(sys.argv[3]) if len(sys.argv) > 3 else 2_000
    with tempfile.TemporaryDirectory() as folder:
        # Valgrind 3.19 cannot read Swift's debug information.
        program = f"{folder}/mocra"
        subprocess.run(["strip", "--strip-debug", "-o", program, sys.argv[1]], check=True)
        site, port = nginx(folder, "site")
        try:
            wait_for(port, "/")
            ratios = []
            for number in range(rounds):
                on, off = (instructions(program, port, pages, enabled) for enabled in ("true", "false"))
                ratios.append(on / off)
                print(f"{number + 1} on={on} off={off} a_page={(on - off) / pages:.0f}", flush=True)
            print(f"on ÷ off: {statistics.median(ratios):.4f} ({min(ratios):.4f} to {max(ratios):.4f})")
        finally:
            site.terminate()
            site.wait()


main()
