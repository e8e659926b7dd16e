#!/usr/bin/env python3
"""Checks on an idle machine that `mocra-bench compare` ignores noise and finds a real slowdown.

Runs the capacity benchmark three times. The first two must end within three minutes each and compare as
equal. In the third, the crawler is suspended for a fifth of the time, and the throughput must be worse.
"""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path

# The parent becomes mocra, so that the benchmark measures the crawler itself. The child suspends it.
SLOW_MOCRA = """#!{python}
import os, signal, sys, time

crawler = os.getpid()
if sys.argv[1] == "crawl" and os.fork() == 0:
    while os.getppid() == crawler:
        os.kill(crawler, signal.SIGSTOP)
        time.sleep(0.02)
        os.kill(crawler, signal.SIGCONT)
        time.sleep(0.08)
    os._exit(0)
os.execv({mocra!r}, sys.argv)
"""


def verdicts(bench: Path, baseline: Path, candidate: Path) -> list[tuple[str, str]]:
    command = [str(bench), "compare", str(baseline), str(candidate)]
    subprocess.run(command, check=False)
    result = json.loads(subprocess.run([*command, "--json"], stdout=subprocess.PIPE, check=False).stdout)
    if result["conclusion"].startswith("Not comparable"):
        sys.exit(f"FAILED: {result['conclusion']}")
    return [(row["measure"], row["verdict"]) for row in result["rows"]]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keep", type=Path, metavar="DIRECTORY", help="save the three results here")
    parser.add_argument("bench", type=Path, help="a release build of mocra-bench, with mocra beside it")
    parser.add_argument("arguments", nargs=argparse.REMAINDER, help="further arguments for each run")
    options = parser.parse_args()
    bench = options.bench.resolve()
    problems = []
    with tempfile.TemporaryDirectory() as name:
        folder = options.keep or Path(name)
        folder.mkdir(parents=True, exist_ok=True)
        results = {label: folder / f"{label}.json" for label in ("first", "second", "slowed")}
        slow = Path(name, "mocra")
        slow.write_text(SLOW_MOCRA.format(python=sys.executable, mocra=str(bench.with_name("mocra"))))
        slow.chmod(0o755)
        for label, extra in (("first", []), ("second", []), ("slowed", ["--mocra", str(slow)])):
            started = time.monotonic()
            subprocess.run([bench, *options.arguments, *extra, "--save", results[label]], check=True)
            seconds = time.monotonic() - started
            print(f"The {label} run took {seconds:.0f} s.\n", flush=True)
            if seconds > 180:
                problems.append(f"the {label} run took over three minutes")
        same = verdicts(bench, results["first"], results["second"])
        if any(verdict not in ("equal", "noise") for _, verdict in same):
            problems.append("two runs of one build differ")
        slowed = verdicts(bench, results["second"], results["slowed"])
        rates = [verdict for measure, verdict in slowed if measure == "pages_per_second"]
        print(f"The slowdown was found in {rates.count('worse')} of {len(rates)} throughputs.")
        if "worse" not in rates or "better" in rates:
            problems.append("the slowdown was not found")
    if problems:
        sys.exit("FAILED: " + "; ".join(problems))
    print("passed")


if __name__ == "__main__":
    main()
