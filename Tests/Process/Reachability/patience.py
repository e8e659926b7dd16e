"""How long a job waits for failing hosts, and what it says about them."""

import json

import pytest
from Reachability.network import FAST, Reply, Site, rows, run, write_list

pytestmark = pytest.mark.reachability

LIST = (*FAST, "--list", "-o", "rows.jsonl", "--state", "state")
CLOSED = Reply(status=503, headers={"Retry-After": "3600"})


@pytest.mark.parametrize("path", ["/", "/robots.txt"])
def test_a_site_in_maintenance_ends_a_list_and_is_not_asked_again_in_that_hour(lab, path):
    up = Site(lab, {"/": Reply("up")})
    down = Site(lab, {path: CLOSED}, "127.0.3.1")
    inputs = write_list(lab, [up.url + "/", down.url + "/"])
    summary = json.loads(run(lab, "crawl", "--from", inputs, *LIST, "--json").stdout)
    [warning] = [each for each in summary["warnings"] if each["code"] == "hosts_abandoned"]
    assert warning["subject"] == "127.0.3.1" and "until 20" in warning["cause"], warning
    assert "--retry-failed" in warning["remedy"], warning
    assert {row.get("error") for row in rows(lab)} == {None, "http_503"}, rows(lab)
    asked = len(down.requests)
    run(lab, "crawl", "--resume", "state", "--retry-failed", "--max-time", "3", code=4)
    assert len(down.requests) == asked, down.requests


def test_a_row_tells_a_prohibition_from_a_robots_txt_that_fails(lab):
    strict = Site(lab, {"/robots.txt": Reply("User-agent: *\nDisallow: /", "text/plain")})
    broken = Site(lab, {"/robots.txt": Reply(status=522)}, "127.0.3.1")
    inputs = write_list(lab, [strict.url + "/", broken.url + "/"])
    run(lab, "crawl", "--from", inputs, *LIST, "-q", "--set", "crawler.request_max_retries=0")
    forbidden, failed = sorted(rows(lab), key=lambda row: row["input_line"])
    assert forbidden["error"] == "robots", forbidden
    assert failed["error"] == "http_5xx" and "robots.txt" in failed["message"], failed
    assert "522" in failed["message"], failed


def test_why_takes_a_url_as_the_crawl_does(lab):
    site = Site(lab, {"/index.html": Reply("page")})
    bare = f"localhost:{site.port}/index.html"
    run(lab, "crawl", bare, *FAST, "--state", "state", "-o", "rows.jsonl")
    assert "200" in run(lab, "why", bare, "--state", "state").stdout
