"""Saved results, compare and report."""

import json
import os
import random
import re
import shutil
import subprocess
import sys
from html.parser import HTMLParser
from pathlib import Path
from typing import Any

from Bench.support import Json, Lab, Skip, bench, program, saved

HEADLINE = Path(__file__).resolve().parents[3] / "perf/headline.py"
MACHINE = {
    "cpu": "A",
    "cores": 4,
    "memory_mib": 8000,
    "architecture": "x86_64",
    "kernel": "6.1",
    "system": "B",
}


def measure(rounds: list[float], better: str | None = "higher", **fields: Any) -> Json:
    names = {"name": "pages_per_second", "title": "Throughput", "unit": "pages/s"}
    return names | {"better": better, "rounds": rounds} | fields


def write(lab: Lab, name: str, *measures: Json, **fields: Any) -> str:
    result = {
        "format": "mocra-bench",
        "format_version": 1,
        "benchmark": "capacity",
        "label": name,
        "started": "2025-01-01T00:00:00Z",
        "machine": MACHINE,
        "busy_before": 0,
        "versions": {"build": "release", "mocra": "1.0.0"},
        "parameters": {"rounds": "3"},
        "series": [{"name": "Titles", "measures": measures}],
        "notes": [],
        "failures": [],
    }
    path = lab.directory / name
    path.parent.mkdir(exist_ok=True)
    path.write_text(json.dumps(result | fields, indent=2))
    return name


def compare(lab: Lab, old: Json, new: Json, *options: Any, code: int, **fields: Any) -> Json:
    files = write(lab, "old.json", old), write(lab, "new.json", new, **fields)
    return json.loads(bench(lab, "compare", *files, "--json", *options, code=code).stdout)


def test_every_benchmark_can_save(lab: Lab) -> None:
    commands = json.loads(bench(lab, "--experimental-dump-help").stdout)["command"]["subcommands"]
    without = {
        command["commandName"]
        for command in commands
        if command["shouldDisplay"]
        and "save" not in json.dumps([a.get("names") for a in command["arguments"]])
    }
    assert without == {"origin", "compare", "report", "help"}
    groups = re.findall(r"^(.+) SUBCOMMANDS:", bench(lab, "--help").stdout, re.MULTILINE)
    assert (groups[0], groups[-1]) == ("MACHINE CAPACITY", "COMPONENT")


def test_results_describe_their_run_and_can_be_compared(lab: Lab) -> None:
    runs = {
        "codec": ("--turns", 10),
        "parse": ("--volume", 1),
        "queue": ("--messages", 1000, "--batch", 16),
    }
    for name, options in runs.items():
        bench(lab, name, *options, "--rounds", 2, "--save", f"{name}.json")
        result = saved(lab, f"{name}.json")
        assert (result["benchmark"], result["label"], result["format_version"]) == (name, name, 1)
        assert result["machine"]["kernel"] == os.uname().release and result["machine"]["cores"] >= 1
        assert result["versions"]["mocra-bench"] in lab.mocra("--version").stdout
        assert result["parameters"][options[0][2:]] == str(options[1])
        assert {len(each["rounds"]) for series in result["series"] for each in series["measures"]} == {2}
        assert "No change found" in bench(lab, "compare", f"{name}.json", f"{name}.json").stdout
    # Defaults are parameters too.
    assert saved(lab, "queue.json")["parameters"]["backend"] == "memory"
    assert "one benchmark" in bench(lab, "compare", "codec.json", "parse.json", code=2).stderr


def test_verdicts(lab: Lab) -> None:
    base = [990, 1000, 1010]
    cases = [
        (measure(base), measure([790, 800, 810]), "worse", 1),
        (measure(base), measure([1190, 1200, 1210]), "better", 0),
        (measure(base, "lower"), measure([1190, 1200, 1210], "lower"), "worse", 1),
        (measure(base), measure([940, 950, 960]), "equal", 0),
        (measure(base), measure([500, 800, 1100]), "noise", 3),
        (measure(base), measure([500, 1000, 1500]), "noise", 3),
        (measure([500, 1000, 1500]), measure([500, 1000, 1500]), "equal", 0),
        (measure(base), measure([1050, 1200, 1350]), "noise", 0),
        (measure(base, "lower"), measure([1050, 1200, 1350], "lower"), "noise", 3),
        (measure([970, 1000, 1030]), measure([950, 980, 1010]), "equal", 0),
        (measure(base), measure([0, 0, 0]), "worse", 1),
        (measure([0, 0]), measure([0, 0]), "equal", 0),
        (measure([1000], samples=[base]), measure([800], samples=[[790, 800, 810]]), "worse", 1),
        (measure([1000]), measure([800]), "no spread", 3),
    ]
    for old, new, verdict, code in cases:
        assert compare(lab, old, new, code=code)["rows"][0]["verdict"] == verdict, (old, new)
    row = compare(lab, measure(base), measure([940, 950, 960]), "--threshold", 2, code=1)["rows"][0]
    # By hand: exp(±2.78 × √((10 / 1000)² / 3 + (10 / 950)² / 3)) × 0.95.
    assert [round(row[key], 3) for key in ("ratio_low", "ratio", "ratio_high")] == [0.928, 0.95, 0.972]


def test_results_of_different_pages_do_not_compare(lab: Lab) -> None:
    same = measure([990, 1000, 1010])
    versions = {"build": "release", "mocra": "1.0.0", "pages": "2"}
    assert "the pages differ" in compare(lab, same, same, code=3, versions=versions)["conclusion"]


def test_an_interval_that_says_nothing_has_no_figures(lab: Lab) -> None:
    files = write(lab, "old.json", measure([1, 99])), write(lab, "new.json", measure([1, 199]))
    assert re.search(r"2.00 \(very wide\) +\| noise", bench(lab, "compare", *files, code=3).stdout)


def test_an_undecided_comparison_names_the_rounds_that_decide_it(lab: Lab) -> None:
    conclusion = compare(lab, measure([1000, 1100]), measure([450, 550]), code=3)["conclusion"]
    assert "Titles: Throughput may be worse. About 3 rounds" in conclusion
    compare(lab, measure([980, 1050, 1120]), measure([430, 500, 570]), code=1)


def test_a_missing_workload_is_no_pass_but_a_new_one_is(lab: Lab) -> None:
    series = [{"name": name, "measures": [measure([99, 100, 101])]} for name in ("Titles", "WARC")]
    write(lab, "both.json", series=series)
    write(lab, "one.json", series=series[:1])
    assert "one.json lacks WARC" in bench(lab, "compare", "both.json", "one.json", code=3).stdout
    assert "No change found" in bench(lab, "compare", "one.json", "both.json").stdout


def test_a_planted_slowdown_stands_out_from_noise(lab: Lab) -> None:
    generator = random.Random(1)

    def result(name: str, mean: float) -> str:
        rounds = [[generator.gauss(mean, 0.03 * mean) for _ in range(3)] for _ in range(200)]
        series = [{"name": str(index), "measures": [measure(each)]} for index, each in enumerate(rounds)]
        return write(lab, name, series=series)

    same = bench(lab, "compare", result("first.json", 1000), result("second.json", 1000), "--json", code=3)
    assert sum(row["verdict"] == "equal" for row in json.loads(same.stdout)["rows"]) >= 190
    done = bench(lab, "compare", "first.json", result("slow.json", 800), "--json", code=1)
    assert sum(row["verdict"] == "worse" for row in json.loads(done.stdout)["rows"]) >= 195


def test_equal_runs_of_many_noisy_measures_rarely_differ(lab: Lab) -> None:
    generator = random.Random(2)

    def result(name: str, mean: float) -> str:
        def noisy(name: str) -> Json:
            return measure([generator.gauss(mean, 0.07 * mean) for _ in range(3)], name=name)

        series = [{"name": str(index), "measures": [noisy(name) for name in "abc"]} for index in range(6)]
        return write(lab, name, series=series)

    def verdicts(mean: float) -> set[str]:
        command = [program(lab), "compare", result("old.json", 1000), result("new.json", mean), "--json"]
        done = subprocess.run(command, cwd=lab.directory, capture_output=True, timeout=60)
        return {row["verdict"] for row in json.loads(done.stdout)["rows"]}

    assert sum(bool(verdicts(1000) & {"better", "worse"}) for _ in range(30)) <= 3
    assert all("worse" in verdicts(800) for _ in range(5))


def test_memory_that_follows_the_throughput_is_not_judged(lab: Lab) -> None:
    def result(name: str, rate: float, memory: float) -> str:
        fields = {"name": "peak_mib", "title": "Peak memory", "grows_with": "pages_per_second"}
        return write(lab, name, measure([rate] * 3), measure([memory] * 3, "lower", **fields))

    old = result("old.json", 1000, 100)
    faster = bench(lab, "compare", old, result("new.json", 1300, 120)).stdout
    assert "Improvement: 1 better." in faster and "follows the throughput: Titles: Peak memory" in faster
    for rate, memory in ((1000, 120), (1300, 160)):
        assert "1 worse" in bench(lab, "compare", old, result("new.json", rate, memory), code=1).stdout


def test_conditions_are_named(lab: Lab) -> None:
    same = measure([99, 100, 101])
    other = compare(lab, same, measure([49, 50, 51]), code=3, machine=MACHINE | {"cores": 2})
    assert "machines differ" in other["conclusion"] and "4 cores" in other["notes"][0]
    changed = compare(
        lab, same, same, code=0, machine=MACHINE | {"kernel": "6.2"}, parameters={"rounds": "5"}
    )
    assert changed["notes"] == ["Changed kernel: 6.1 → 6.2", "Changed rounds: 3 → 5"]
    assert "503" in compare(lab, same, same, code=1, failures=["503 × 9"])["conclusion"]
    assert "other programs" in compare(lab, same, measure([49, 51]), code=3, disturbed=True)["conclusion"]
    assert "share no measure" in compare(lab, same, same | {"name": "other"}, code=3)["conclusion"]
    assert "80% of the CPU" in compare(lab, same, same, code=0, busy_before=0.8)["notes"][0]


def test_a_directory_pools_its_runs(lab: Lab) -> None:
    for index, rate in enumerate((99, 100, 101)):
        write(lab, f"old/{index}.json", measure([rate]))
        write(lab, f"new/{index}.json", measure([rate - 20]))
    assert re.search(r"\| 100 +\| 80 +\| 0.80 .*worse", bench(lab, "compare", "old", "new/", code=1).stdout)
    write(lab, "new/3.json", measure([80]), parameters={"rounds": "9"})
    assert "3.json" in bench(lab, "compare", "old", "new", code=2).stderr


def test_files_read_as_people_save_them(lab: Lab) -> None:
    text = (lab.directory / write(lab, "a.json", measure([99, 101]), future_field=1)).read_text()
    for encoding in ("utf-8-sig", "utf-16"):
        (lab.directory / "b.json").write_bytes(text.replace("\n", "\r\n").encode(encoding))
        assert "1 equal" in bench(lab, "compare", "a.json", "b.json").stdout
    damaged = [
        ("", "--save"),
        (text[:200], "--save"),
        ('{"requests": 5}', "--save"),
        (text.replace('"format_version": 1', '"format_version": 2'), "version is 2"),
        (text.replace("99", '"99"'), "series[0].measures[0].rounds[0]"),
        (text.replace("99", "1e300"), "out of range"),
        (text.replace("memory_mib", "memory"), "machine.memory_mib"),
    ]
    for content, mention in damaged:
        (lab.directory / "b.json").write_text(content)
        message = bench(lab, "compare", "a.json", "b.json", code=2).stderr
        assert "b.json" in message and mention in message, message
    assert "saved result" in bench(lab, "report", "a.json", "-o", "a.json", code=2).stderr


class Page(HTMLParser):
    def __init__(self, source: str) -> None:
        super().__init__()
        self.elements: list[tuple[str, Json]] = []
        self.text = ""
        self.feed(source)

    def handle_starttag(self, tag: str, attributes: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, dict(attributes)))

    def handle_data(self, data: str) -> None:
        self.text += data


def test_report_has_plots_and_keeps_text_as_text_in_chromium(lab: Lab) -> None:
    if not shutil.which("chromium"):
        raise Skip("Chromium is not installed: run scripts/bootstrap --test")
    text = "</title></svg><img src=x>\"\u0301 data-x='1' &amp; <b>"
    texts = {
        "label": f"label {text}",
        "parameters": {"url": f"http://127.0.0.1/?q={text}"},
        "notes": [f"note {text}"],
        "machine": MACHINE | {"cpu": f"cpu {text}"},
    }
    for name, rate in (("a.json", 100), ("b.json", 50)):
        sampled = measure([rate - 1, rate + 1], title=f"title {text}", samples=[[rate, 0, rate], [rate]])
        write(lab, name, series=[{"name": f"series {text}", "measures": [sampled]}], **texts)
    bench(lab, "report", "a.json", "b.json", "-o", "page.html")
    browser = ["chromium", "--headless", "--no-sandbox", "--disable-background-networking", "--dump-dom"]
    browser += [f"--user-data-dir={lab.directory}/profile", (lab.directory / "page.html").as_uri()]
    page = Page(subprocess.run(browser, capture_output=True, text=True, timeout=120, check=True).stdout)
    assert not {tag for tag, _ in page.elements} & {"img", "b", "script", "link", "a"}
    assert not {name for _, attributes in page.elements for name in attributes} & {"data-x", "src", "href"}
    for prefix in ("label ", "?q=", "note ", "cpu ", "title ", "series "):
        assert prefix + text in page.text, prefix
    assert [attributes["width"] for tag, attributes in page.elements if tag == "rect"] == ["99.0%", "49.5%"]
    lines = [attributes["points"].split() for tag, attributes in page.elements if tag == "polyline"]
    assert len(lines) == 4 and lines[0][1:] == ["62.0,10.0", "206.0,120.0", "350.0,10.0"]
    assert "Regression: 1 worse." in page.text


def test_headline_figures_come_from_saved_results(lab: Lab) -> None:
    def headline(*arguments: Any) -> subprocess.CompletedProcess[str]:
        return subprocess.run([sys.executable, HEADLINE, *arguments], capture_output=True, text=True)

    assert headline("--check").returncode == 0, "docs/performance.md is out of date: run perf/headline.py"
    page = lab.directory / "page.md"
    page.write_text("Before\n<!-- results/capacity.json -->\nold\n<!-- end -->\nAfter\n")
    places = ("--results", lab.directory, "--page", page)
    write(lab, "capacity.json", measure([1200, 1000, 1100]), versions={"build": "debug"})
    assert "debug build" in headline(*places).stderr
    write(lab, "capacity.json", measure([1200, 1000, 1100]))
    assert "out of date" in headline(*places, "--check").stderr
    assert headline(*places).returncode == 0
    assert "| Titles | 1,100 (1,000–1,200) |" in page.read_text() and "old" not in page.read_text()


def test_headline_ratios_mark_losses_and_need_a_peer(lab: Lab) -> None:
    def series(client: str, cpu: list[float], memory: list[float]) -> Json:
        both = [measure(cpu, "lower", name="cpu_us_per_page"), measure(memory, "lower", name="peak_mib")]
        return {"name": f"Titles, {client}", "measures": both}

    page = lab.directory / "page.md"
    page.write_text("<!-- results/site.json -->\n<!-- end -->\n")
    command = [sys.executable, HEADLINE, "--results", lab.directory, "--page", page]
    own = series("mocra", [100, 300, 200], [30, 30, 30])
    write(lab, "site.json", benchmark="site", series=[own])
    assert "its peer was not measured" in subprocess.run(command, capture_output=True, text=True).stderr
    peers = [series("netweir", [900, 900, 900], [60, 60, 60]), series("wget2", [400, 400, 500], [20, 20, 20])]
    write(lab, "site.json", benchmark="site", series=[own, *peers])
    subprocess.run(command, check=True)
    assert "| 200 | wget2: 400 | 0.40 (0.25–0.75) |" in page.read_text()
    assert "| wget2: 20.0 | **1.50** (1.50–1.50) |" in page.read_text()


def test_a_bar_of_the_chart_is_against_the_fastest_peer(lab: Lab) -> None:
    costs = {"mocra": 300, "netweir": 900, "wget2": 200}
    series = [
        {"name": f"{workload}, {name}", "measures": [measure([cost], "lower", name="cpu_us_per_page")]}
        for workload in ("Titles", "Two CSS selectors and an XPath", "Markdown")
        for name, cost in costs.items()
    ]
    write(lab, "site.json", benchmark="site", series=series)
    chart = lab.directory / "speed.svg"
    chart.touch()
    subprocess.run([sys.executable, HEADLINE, "--results", lab.directory, "--page", chart], check=True)
    assert chart.read_text().count(">1.50<") == chart.read_text().count('<rect class="loss"') == 3
    assert "(wget2)" in chart.read_text() and "netweir" not in chart.read_text()
