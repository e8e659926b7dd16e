"""The listed files of mocra-bench."""

import sys

from Bench.support import Lab, bench, measures, saved

SHORT = ("files", "--files", 120, "--file-kib", 2, "--rounds", 1, "--directory", ".")


def test_each_output_gets_the_list_and_nothing_stays_behind(lab: Lab) -> None:
    done = bench(lab, *SHORT, "--save", "files.json", env={"PATH": "/nonexistent"})
    assert [path.name for path in lab.directory.iterdir()] == ["files.json"]
    result = saved(lab, "files.json")
    assert [series["name"] for series in result["series"]] == ["tar", "warc", "directory"]
    for index, series in enumerate(result["series"]):
        assert f"| {series['name']} " in done.stdout
        assert min(measure["rounds"][0] for measure in measures(result, index).values()) > 0


def test_a_crawl_that_lacks_files_gives_no_figures(lab: Lab) -> None:
    (crawler := lab.directory / "crawler").write_text(f"#!{sys.executable}\n")
    crawler.chmod(0o755)
    done = bench(lab, *SHORT, "--mocra", crawler, code=1)
    assert "only 0 of 120 rows" in done.stderr and not done.stdout
