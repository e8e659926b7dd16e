"""The aged crawl of mocra-bench, its plots, and the estimates that use its result."""

import json
import os
import re
import signal
import subprocess
import sys

import pytest
from Bench.results import HEADLINE, Page, measure, write
from Bench.support import Lab, bench, measures, program, saturated_origin, saved, wait_until

SHORT = ("aged", "--sample-pages", 20, "--directory", ".")

# Stands in for mocra. It fetches one page, and spends 0.3 s of CPU at its stop or in a compaction. The
# compaction is abandoned when the page arrives. Growing fails.
DEFERRING_CRAWLER = """
import http.client, json, os, pathlib, sys, threading, time
if "--version" in sys.argv:
    sys.exit()
options = dict(zip(sys.argv, sys.argv[1:]))
pages, state = int(options["--max-pages"]), pathlib.Path(options["--resume"])
state.mkdir(exist_ok=True)
if pages > 21:
    sys.exit("the store is damaged")
def spend():
    end = time.thread_time() + 0.3
    while time.thread_time() < end:
        pass
def compact():
    pathlib.Path("/proc/thread-self/comm").write_text("rocksdb:low")
    spend()
    threading.Event().wait()
seed = (state.parent / "seeds.txt").read_text().split("/")[2]
connection = http.client.HTTPConnection("127.0.0.1", int(seed.split(":")[1]))
connection.request("GET", "/", headers={"Host": seed})
if pages == 21:
    threading.Thread(target=compact).start()
connection.getresponse().read()
if pages == 20:
    spend()
print(json.dumps({"pages": pages, "ledger": {"discovered": pages, "dead": 0}}), flush=True)
os._exit(4)
"""


def write_costs(lab: Lab, costs: dict[float, float]) -> str:
    """A result with this CPU time per page at each size, where a page finds 10 URLs of 1 KiB."""
    series = [
        {
            "name": f"{urls:.0f} URLs",
            "measures": [
                measure([urls], None, name="stored_urls"),
                measure([cost], "lower", name="cpu_us_per_page"),
                measure([10], None, name="urls_per_page"),
                measure([1024], None, name="disk_bytes_per_url"),
            ],
        }
        for urls, cost in costs.items()
    ]
    return write(lab, "aged.json", benchmark="aged", series=series, parameters={"rounds": "1"})


def test_a_crawl_grows_to_each_size_and_its_result_can_be_published(lab: Lab) -> None:
    done = bench(lab, *SHORT, "--urls", "0.01M,1k", "--save", "aged.json", env={"PATH": "/nonexistent"})
    assert [path.name for path in lab.directory.iterdir()] == ["aged.json"]
    result = saved(lab, "aged.json")
    new, passed, grown = (
        {name: each["rounds"][0] for name, each in measures(result, index).items()} for index in range(3)
    )
    labels = re.findall(r"^ *(.+) █* [\d.]+ ×$", done.stdout, re.M)
    assert labels == [f"{row['stored_urls']:,} URLs" for row in (new, passed, grown)]
    assert 1_000 < new["stored_urls"] < passed["stored_urls"] < 10_000 < grown["stored_urls"] < 14_000
    assert "cpu_us_per_new_url" not in passed, "the first sample had already passed that size"
    assert 16 <= grown["urls_per_page"] <= 107
    assert min(grown.values()) > 0 and "cpu_us_per_new_url" in grown

    result["versions"]["build"] = "release"
    (lab.directory / "aged.json").write_text(json.dumps(result | {"busy_before": 0}))
    page = lab.directory / "page.md"
    page.write_text("<!-- results/aged.json -->\n<!-- end -->\n")
    subprocess.run([sys.executable, HEADLINE, "--results", lab.directory, "--page", page], check=True)
    assert f"| 10k URLs | {grown['stored_urls']:,} |" in page.read_text()
    assert "One round with mocra" in page.read_text()


def test_a_sample_counts_deferred_work_and_outlives_a_later_failure(lab: Lab) -> None:
    crawler = lab.directory / "crawler"
    crawler.write_text(f"#!{sys.executable}{DEFERRING_CRAWLER}")
    crawler.chmod(0o755)
    result = json.loads(bench(lab, *SHORT, "--mocra", crawler, "--json", code=1).stdout)
    assert measures(result)["cpu_us_per_page"]["rounds"][0] * 21 > 480_000
    assert len(result["series"]) == 1
    assert re.match("1M URLs: .*the store is damaged", result["failures"][0])


def test_invalid_options_give_no_figures(lab: Lab) -> None:
    for sizes in ("1M,", "1,500,000", "10X", "nan", "1e30", "-1M"):
        assert "expected sizes" in bench(lab, "aged", f"--urls={sizes}", code=2).stderr
    done = bench(lab, *SHORT, "--set", "store.block_cache_mb=many", code=1)
    assert "block_cache_mb" in done.stderr and not done.stdout
    for name in (write(lab, "other.json", measure([1])), write_costs(lab, {1e6: 100})):
        assert "mocra-bench aged --save" in bench(lab, "--aged", name, code=2).stderr


def test_a_signal_leaves_nothing_behind(lab: Lab) -> None:
    run = subprocess.Popen([program(lab), "aged", "--directory", lab.directory], stderr=subprocess.DEVNULL)
    lab.callback(run.kill)
    wait_until("the crawl", lambda: list(lab.directory.glob("*/state")))
    crawler = int(subprocess.check_output(["pgrep", "--parent", str(run.pid)]))
    run.send_signal(signal.SIGTERM)
    assert run.wait(60) == 143
    assert not list(lab.directory.iterdir()) and not os.path.exists(f"/proc/{crawler}")


def test_the_report_plots_cost_over_a_logarithmic_axis_of_sizes(lab: Lab) -> None:
    bench(lab, "report", write_costs(lab, {1e8: 1000, 1e6: 500, 1e7: 600}), "-o", "page.html")
    page = Page((lab.directory / "page.html").read_text())
    lines = [attributes["points"].split() for tag, attributes in page.elements if tag == "polyline"]
    assert lines == [["62.0,65.0", "206.0,54.0", "350.0,10.0"]]
    assert re.search(r"1M\s+10M\s+100M", page.text)


@pytest.mark.parametrize(
    ("pages", "added_us", "state"),
    [
        pytest.param(100_000, 0, "977 MiB", marks=pytest.mark.variants),
        pytest.param(200_000, 10_000, "1.91 GiB", marks=pytest.mark.variants),
        (1_000_000, 64_000, "9.54 GiB"),
    ],
)
def test_an_estimate_adds_the_mean_cost_of_growth(lab: Lab, pages: int, added_us: int, state: str) -> None:
    costs = write_costs(lab, {1e6: 500, 3e6: 80_500})
    options = ("--only", "titles", "--loops", 1, "--rounds", 1, "--seconds", 0.1, "--json")
    options += ("--origin", saturated_origin(lab, 200))
    result = json.loads(bench(lab, *options, "--directory", ".", "--pages", pages, "--aged", costs).stdout)
    notes = " ".join(result["notes"])
    assert f"take {state} of state. The estimates include {added_us:,} µs" in notes
    assert ("3.33 times the largest measured" in notes) == (pages == 1_000_000)
    assert "from another machine" in notes and "empty store" not in notes
    count, unit = re.search(r"pages take ([\d.]+) (\w+)", notes).groups()
    seconds = float(count) * {"seconds": 1, "minutes": 60, "hours": 3600, "days": 86400}[unit]
    rate = measures(result)["pages_per_second"]["rounds"][0]
    assert seconds == pytest.approx(pages * (1 / rate + added_us / 1e6), rel=0.01)
