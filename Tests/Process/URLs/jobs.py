"""Spellings, sitemaps and the controls of URLs in jobs."""

import pytest
from Content.sites import Lab, Reply, Site, links, redirect
from Jobs.support import Fleet, run_of, summary


@pytest.mark.parametrize("shards", [0, 4])
def test_a_job_has_the_controls_and_sends_urls_as_written(lab: Lab, shards: int) -> None:
    fleet = Fleet(lab, size=1 if shards else 0, shards=shards)
    other = Site(
        lab, {"/in/%d0%bf": redirect("/signed?s=%2f"), "/signed?s=%2f": links("/in/no")}, "127.0.0.2"
    )
    pages = {"/": links("/in/a?sort=1", "/in/old", "/out", other.url + "/in/%d0%bf")}
    site = Site(lab, pages | {"/sitemap.xml": Reply("<urlset><url><loc>/in/%c3%a9</loc></url>", "text/xml")})
    (lab.directory / "in.txt").write_text("/in/\n")
    (lab.directory / "out.txt").write_text("old$\n")
    flags = ["--include-from", "in.txt", "--exclude-from", "out.txt", "--drop-param", "sort", "--one-hop"]
    done = fleet.submit(site.url, *flags, "--sitemap", "--json")
    assert summary(done)["items"] == len(fleet.rows(run_of(done))) == 6
    assert set(site.paths) - {"/robots.txt"} == {"/", "/sitemap.xml", "/in/a", "/in/%c3%a9"}
    assert set(other.paths) - {"/robots.txt"} == {"/in/%d0%bf", "/signed?s=%2f"}


def test_a_job_cannot_add_to_the_include_patterns_of_its_node(lab: Lab) -> None:
    fleet = Fleet(lab, {"frontier": {"include": ["/docs/"]}})
    (lab.directory / "in.txt").write_text(".\n")
    done = fleet.submit("http://127.0.0.1:9/", "--include-from", "in.txt")
    assert (done.returncode, "cannot replace" in done.stderr) == (2, True)
