"""How long a job waits for failing hosts, and what it says about them."""

import json
import re
import time
from datetime import datetime

import pytest
from harness import wait_until
from Reachability.network import FAST, Crawl, Reply, Site, free_port, redirect, rows, run, sites, write_list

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
    again = run(lab, "crawl", "--resume", "state", "--retry-failed", "--max-time", "7", "--json", code=4)
    assert len(down.requests) == asked, down.requests
    assert json.loads(again.stdout).get("limited_by") == "backoff", again.stdout


def test_a_redirect_or_a_slow_success_does_not_hide_a_long_retry_after(lab):
    up, down = Site(lab, {"/": Reply("up")}), Site(lab, {"/robots.txt": CLOSED}, "127.0.3.1")
    moved = Site(lab, {"/robots.txt": redirect(down.url + "/robots.txt")}, "127.0.3.2")
    busy = Site(lab, {"/slow": Reply("slow"), "/1": CLOSED, "/2": CLOSED}, "127.0.3.3")
    busy.observers.append(lambda request: time.sleep(1 if request.path == "/slow" else 0))
    inputs = write_list(lab, [up.url, moved.url, *(busy.url + path for path in busy.pages)])
    flags = ["--concurrency", "2", "--max-time", "50", "--json"]
    summary = json.loads(run(lab, "crawl", "--from", inputs, *LIST, *flags).stdout)
    assert summary["outcome"] == "completed" and len(rows(lab)) == 5


def test_a_site_whose_robots_txt_is_on_another_host_is_still_the_only_one(lab):
    cdn = Site(lab, {"/robots.txt": Reply("", "text/plain")}, "127.0.3.1")
    site = Site(lab, {"/robots.txt": redirect(cdn.url + "/robots.txt"), "/": CLOSED})
    done = run(lab, "crawl", site.url, *FAST, "-o", "rows.jsonl", "--max-time", "9", code=4)
    assert "hosts_abandoned" not in done.stderr


def pause(site, seconds):
    """The site serves its home page, and refuses the others for that long. Returns the refusals' times."""
    refusals = []

    def respond(request):
        if request.path in ("/", "/robots.txt"):
            return
        is_closed = not refusals or request.at < refusals[0] + seconds
        refusals.extend([request.at] * is_closed)
        closed = Reply(status=429, headers={"Retry-After": str(seconds)})
        site.pages[request.path] = closed if is_closed else Reply("page")

    site.observers.append(respond)
    return refusals


def shop(lab, number, more=""):
    return Site(lab, {"/": Reply(sites.links("/a", "/b", "/c").body + more)}, f"127.0.4.{number}")


@pytest.mark.parametrize("flag", ["--assets", "--one-hop"])
def test_a_site_with_a_logo_or_a_link_elsewhere_is_still_the_only_one(lab, flag):
    cdn = Site(lab, {}, "127.0.3.1")
    others = "".join(f'<img src="{cdn.url}/{n}.png"><a href="{cdn.url}/{n}">x</a>' for n in range(9))
    site = shop(lab, 1, others)
    pause(site, 90)
    done = run(lab, "crawl", site.url, flag, *FAST, "-o", "site.warc.gz", "--max-time", "7", code=4)
    assert len(cdn.requests) > 9 and "hosts_abandoned" not in done.stderr


def test_a_job_waits_when_twenty_shops_ask_most_of_it_to(lab):
    shops = [shop(lab, number) for number in range(1, 21)]
    refusals = [pause(site, 90) for site in shops]
    done = run(lab, "crawl", *(site.url for site in shops), *FAST, "--max-time", "7", code=4)
    assert [len(each) for each in refusals] == [1] * 20
    assert "hosts_abandoned" not in done.stderr and "--patience" in done.stderr


def test_a_short_patience_ends_even_the_only_site_and_a_later_pass_ends_the_warning(lab):
    site = shop(lab, 1)
    refusals = pause(site, 9)
    flags = [*FAST, "-o", "rows.jsonl", "--state", "state", "--json"]
    first = json.loads(run(lab, "crawl", site.url, *flags, "--patience", "1s", code=3).stdout)
    [warning] = first["warnings"]
    assert warning["code"] == "hosts_abandoned" and "--patience" in warning["remedy"]
    again = run(lab, "crawl", "--resume", "state", "--retry-failed", "--patience", "1m", "--json")
    assert len(refusals) == 1 and [row["status"] for row in rows(lab)] == [200] * 4
    assert json.loads(again.stdout)["warnings"] == []


def test_an_early_retry_keeps_the_time_and_the_status_of_a_retry_after(lab):
    site = shop(lab, 1)
    refusals = pause(site, 150)
    flags = [*FAST, "-o", "rows.jsonl", "--state", "state", "--patience", "1s", "--json"]
    first = json.loads(run(lab, "crawl", site.url, *flags, code=3).stdout)
    again = json.loads(run(lab, "crawl", "--resume", "state", "--retry-failed", "--json", code=3).stdout)
    assert len(refusals) == 1
    assert list(again["errors"]) == ["http_429"]
    assert abs((retry_time(again) - retry_time(first)).total_seconds()) < 1


def retry_time(summary):
    [warning] = summary["warnings"]
    assert "Retry-After" in warning["cause"], warning
    return datetime.fromisoformat(re.search(r"until (\S+)Z", warning["cause"])[1])


@pytest.mark.parametrize(
    ("flag", "downtime"),
    [
        ("--set=crawler.request_max_retries=1", 3),
        pytest.param("--robots=obey", 16, marks=pytest.mark.slow),
        pytest.param("--robots=ignore", 16, marks=pytest.mark.slow),
    ],
)
def test_a_patience_below_a_minute_waits_for_a_host_that_refuses_connections(lab, flag, downtime):
    up, port = Site(lab, {"/": Reply("up")}), free_port()
    inputs = write_list(lab, [up.url, f"http://127.0.3.1:{port}/"])
    crawl = Crawl(lab, "--from", inputs, *LIST, flag, "--patience", f"{downtime + 8}s")
    wait_until("the working host's page", lambda: "/" in up.paths)
    time.sleep(downtime)
    Site(lab, {"/": Reply("back")}, "127.0.3.1", port=port)
    crawl.finish()
    assert [row.get("status") for row in rows(lab)] == [200, 200]


def test_a_long_patience_waits_for_one_host_of_many(lab):
    up, down = Site(lab, {"/": Reply("up")}), Site(lab, {"/": CLOSED}, "127.0.3.1")
    inputs = write_list(lab, [up.url + "/", up.url + "/other", down.url + "/"])
    run(lab, "crawl", "--from", inputs, *LIST, "--patience", "2h", "--max-time", "7", code=4)
    assert len(rows(lab)) == 2


@pytest.mark.slow
def test_twenty_shops_give_all_their_pages_after_a_retry_after_of_90_seconds(lab):
    shops = [shop(lab, number) for number in range(1, 21)]
    refusals = [pause(site, 90) for site in shops]
    run(lab, "crawl", *(site.url for site in shops), *FAST, "-o", "rows.jsonl")
    assert [len(each) for each in refusals] == [1] * 20
    assert [row["status"] for row in rows(lab)] == [200] * 80


@pytest.mark.slow
def test_a_long_patience_waits_for_a_host_that_refuses_connections(lab):
    up, port = Site(lab, {"/": Reply("up")}), free_port()
    inputs = write_list(lab, [up.url, f"http://127.0.3.1:{port}/"])
    crawl = Crawl(lab, "--from", inputs, *LIST, "--patience", "10m")
    time.sleep(70)
    Site(lab, {"/": Reply("back")}, "127.0.3.1", port=port)
    crawl.finish()
    assert [row["status"] for row in rows(lab)] == [200, 200]


@pytest.mark.slow
def test_a_site_that_is_being_deployed_gets_its_minute(lab):
    up, site = Site(lab, {"/": Reply("up")}), Site(lab, {"/robots.txt": Reply(status=502)}, "127.0.3.1")
    until = time.monotonic() + 30

    def deploy(_):
        if time.monotonic() > until:
            site.pages = {"/": Reply("back")}
        elif site.requests:
            raise ConnectionResetError

    site.observers.append(deploy)
    run(lab, "crawl", "--from", write_list(lab, [up.url, site.url]), *LIST)
    assert [row["status"] for row in rows(lab)] == [200, 200]


def test_a_link_check_does_not_wait_for_a_failing_robots_txt(lab):
    broken = Site(lab, {"/robots.txt": Reply(status=503)}, "127.0.3.1")
    site = Site(lab, {"/": Reply(f'<a href="{broken.url}/page">link</a>')})
    flags = ["--check-links", "-o", "rows.jsonl", "--max-time", "50", "--json"]
    assert json.loads(run(lab, "crawl", site.url, *FAST, *flags).stdout)["outcome"] == "completed"


def test_a_row_tells_a_prohibition_from_a_robots_txt_that_fails(lab):
    strict = Site(lab, {"/robots.txt": Reply("User-agent: *\nDisallow: /", "text/plain")})
    broken = Site(lab, {"/robots.txt": Reply(status=522)}, "127.0.3.1")
    inputs = write_list(lab, [strict.url + "/", broken.url + "/"])
    run(lab, "crawl", "--from", inputs, *LIST, "-q", "--set", "crawler.request_max_retries=0", code=1)
    forbidden, failed = sorted(rows(lab), key=lambda row: row["input_line"])
    assert forbidden["error"] == "robots", forbidden
    assert failed["error"] == "http_5xx" and "robots.txt" in failed["message"], failed
    assert "522" in failed["message"], failed


def test_why_takes_a_url_as_the_crawl_does(lab):
    site = Site(lab, {"/index.html": Reply("page")})
    bare = f"localhost:{site.port}/index.html"
    run(lab, "crawl", bare, *FAST, "--state", "state", "-o", "rows.jsonl")
    assert "200" in run(lab, "why", bare, "--state", "state").stdout
