"""Temporary redirects to URLs that expire."""

import collections
import itertools
import random
import time

import pytest
from Content.sites import FAST, Reply, links, read_items, run

pytestmark = pytest.mark.reachability

FILES = 6
OUTPUT = (*FAST, "-o", "rows.jsonl", "--state", "state")


class Downloads:
    """A host whose links redirect to a store. `serve` gets the file's number and its signature's serial."""

    def __init__(self, lab, serve, status=302):
        self.serve, self.status = serve, status
        self.asked, self.events = collections.Counter(), []
        self.store_robots = Reply(status=404)
        # If set, it is called for the response to a link's later requests.
        self.renew = None
        self.store = lab.serve(self.blob, "127.0.3.2").base_url
        self.url = lab.serve(self.link, "127.0.3.1").base_url
        self.urls = [f"{self.url}/{number}" for number in range(FILES)]

    def link(self, request):
        if not request.path[1:].isdigit():
            return links(*self.urls) if request.path == "/" else Reply(status=404)
        number = int(request.path[1:])
        self.asked[number] += 1
        self.events.append("link")
        if self.renew and self.asked[number] > 1:
            return self.renew()
        location = f"{self.store}/{number}?{self.asked[number]}"
        return Reply(status=self.status, headers={"Location": location})

    def blob(self, request):
        if request.path == "/robots.txt":
            return self.store_robots
        self.events.append("file")
        return self.serve(*map(int, request.path[1:].split("?")))


def slow_file():
    time.sleep(0.4)
    return Reply("file")


def expiring(status):
    """The first file takes so long that the first signature of the second one expires."""

    def serve(number, serial):
        time.sleep(1 if number == 0 else 0)
        return Reply(status=status) if (number, serial) == (1, 1) else Reply("file")

    return serve


def listed(lab, site, *flags, code=0):
    (lab.directory / "list.txt").write_text("\n".join(site.urls))
    run(lab, "crawl", "--from", "list.txt", "--list", *OUTPUT, *flags, code=code)
    return sorted(read_items(lab.directory / "rows.jsonl"), key=lambda row: row["input"])


def test_a_source_waits_while_its_targets_pile_up(lab):
    site = Downloads(lab, lambda *_: slow_file())
    assert [row["status"] for row in listed(lab, site)] == [200] * FILES
    assert max(itertools.accumulate(1 if event == "link" else -1 for event in site.events)) <= 3


def test_a_source_does_not_wait_for_a_paused_host(lab):
    site = Downloads(lab, lambda *_: Reply("file"))
    site.store_robots = Reply(status=503, headers={"Retry-After": "3600"})
    listed(lab, site, "--patience", "0", code=1)
    assert site.events == ["link"] * FILES


@pytest.mark.parametrize("status", [400, 401, 403, 410, 618])
def test_an_expired_target_is_renewed_and_its_input_has_one_row(lab, status):
    site = Downloads(lab, expiring(status))
    rows = listed(lab, site)
    assert [(row["status"], row["redirect_chain"]) for row in rows] == [(200, [url]) for url in site.urls]
    assert site.asked == {**dict.fromkeys(range(FILES), 1), 1: 2}


@pytest.mark.parametrize("storage", [["--no-state"], ["--state", "state"]])
def test_a_site_crawl_has_one_item_for_a_source_that_was_asked_twice(lab, storage):
    site = Downloads(lab, expiring(403))
    run(lab, "crawl", site.url, "--allow-host", "127.0.3.2", *FAST, *storage, "-o", "rows.jsonl")
    statuses = collections.Counter(row["status"] for row in read_items(lab.directory / "rows.jsonl"))
    assert statuses == {200: 1 + FILES, 302: FILES}


def reset():
    raise ConnectionResetError


@pytest.mark.parametrize("failure", [lambda: Reply(status=404), reset], ids=["status", "reset"])
def test_a_source_that_fails_when_it_is_asked_again_has_one_item_and_its_target_the_error(lab, failure):
    site = Downloads(lab, expiring(403))
    site.renew = failure
    flags = ["--allow-host", "127.0.3.2", "--set", "crawler.request_max_retries=0"]
    run(lab, "crawl", site.url, *flags, *OUTPUT)
    items = read_items(lab.directory / "rows.jsonl")
    assert [item["status"] for item in items if item["url"] == site.urls[1]] == [302]
    [failed] = [item for item in items if "error" in item]
    assert (failed["url"], failed["redirect_chain"]) == (f"{site.store}/1?1", [site.urls[1]])


def test_an_input_whose_source_fails_when_it_is_asked_again_has_one_row(lab):
    site = Downloads(lab, expiring(403))
    site.renew = lambda: Reply(status=404)
    assert [row["status"] for row in listed(lab, site)] == [200, 404, 200, 200, 200, 200]


def test_the_targets_that_pile_up_at_a_paused_host_are_all_fetched(lab):
    refusals = [Reply(status=429, headers={"Retry-After": "3"})]
    site = Downloads(lab, lambda *_: refusals.pop() if refusals else Reply("file"))
    site.urls = [f"{site.url}/{number}" for number in range(700)]
    assert [row["status"] for row in listed(lab, site)] == [200] * 700


@pytest.mark.parametrize(("redirect", "status"), [(301, 403), (302, 404)])
def test_a_permanent_redirect_or_another_status_is_not_renewed(lab, redirect, status):
    site = Downloads(lab, expiring(status), redirect)
    assert listed(lab, site)[1]["status"] == status
    assert max(site.asked.values()) == 1


def test_a_target_that_has_broken_is_renewed_at_most_twice(lab):
    seen = set()

    def serve(number, serial):
        is_first = (number, serial) not in seen
        seen.add((number, serial))
        return Reply("half", length=100) if is_first else Reply(status=403)

    site = Downloads(lab, serve)
    site.urls = site.urls[:1]
    assert [row["status"] for row in listed(lab, site, code=1)] == [403]
    assert site.asked == {0: 3}


def test_a_host_that_refuses_fresh_targets_gets_few_renewals(lab):
    def serve(*_):
        time.sleep(0.35)
        return Reply(status=403)

    site = Downloads(lab, serve)
    site.urls = [f"{site.url}/{number}" for number in range(10)]
    assert [row["status"] for row in listed(lab, site, code=1)] == [403] * 10
    assert sum(site.asked.values()) <= 18


def test_a_target_that_expires_while_the_crawl_is_stopped_is_renewed(lab):
    site = Downloads(lab, lambda _, serial: Reply(status=403) if serial == 1 else Reply("file"))
    site.urls = site.urls[:1]
    assert listed(lab, site, "--max-pages", "1", code=4) == []
    time.sleep(0.6)
    run(lab, "crawl", "--resume", "state", "--max-pages", "-")
    assert [row["status"] for row in read_items(lab.directory / "rows.jsonl")] == [200]


def test_a_download_continues_under_each_new_signature(lab):
    data, spans, used = random.Random(1).randbytes(400_000), [], set()
    site = Downloads(lab, None)

    def blob(request):
        start = int((request.headers["Range"] or "bytes=0-")[6:-1])
        if request.path == "/robots.txt" or request.path in used:
            return Reply(status=404 if request.path == "/robots.txt" else 403)
        used.add(request.path)
        spans.append(start)
        headers = {
            "ETag": '"1"',
            "Content-Range": f"bytes {start}-{len(data) - 1}/{len(data)}" if start else None,
        }
        body = data[start : start + 40_000]
        return Reply(body, "application/zip", 206 if start else 200, headers, len(data) - start)

    site.store, site.urls = lab.serve(blob, "127.0.3.3").base_url, site.urls[:1]
    [row] = listed(lab, site, "--save", "files")
    assert (lab.directory / "files" / row["path"]).read_bytes() == data
    assert spans.count(0) == 1 and len(spans) > 10


@pytest.mark.parametrize("is_list", [True, False], ids=["list", "site"])
def test_a_target_without_renewals_left_has_an_error_and_a_retry_renews_it(lab, is_list):
    seen = set()

    def serve(number, serial):
        if number > 0 or serial > 3:
            return Reply("file")
        is_first = serial not in seen
        seen.add(serial)
        return Reply("half", length=100) if is_first else Reply(status=403)

    site = Downloads(lab, serve)
    if is_list:
        listed(lab, site)
    else:
        run(lab, "crawl", site.url, "--allow-host", "127.0.3.2", *OUTPUT)
    [failed] = [row for row in read_items(lab.directory / "rows.jsonl") if "error" in row]
    assert failed["status"] == 403 and "--retry-failed" in failed["message"]
    run(lab, "crawl", "--resume", "state", "--retry-failed")
    last = read_items(lab.directory / "rows.jsonl")[-1]
    assert (last["url"], last["status"]) == (f"{site.store}/0?4", 200)


def test_a_link_check_renews_an_expired_target_and_reports_a_forbidden_one(lab):
    expires = expiring(403)
    site = Downloads(
        lab, lambda number, serial: Reply(status=403) if number == 5 else expires(number, serial)
    )
    done = run(lab, "crawl", site.url, "--check-links", *OUTPUT, code=3)
    assert "1 broken, 0 unverified" in done.stdout + done.stderr and f"{site.urls[5]}: " in done.stdout
    assert site.asked[1] == 2
    assert [row["url"] for row in read_items(lab.directory / "rows.jsonl")].count(site.urls[1]) <= 1


@pytest.mark.parametrize(("flags", "unverified"), [([], 1), (["--accept-status", "403"], 0)])
def test_a_link_check_cannot_verify_a_target_without_renewals_left(lab, flags, unverified):
    seen = set()

    def serve(_, serial):
        is_first = serial not in seen
        seen.add(serial)
        return Reply("half", length=100) if is_first else Reply(status=403)

    site = Downloads(lab, serve)
    site.urls = site.urls[:1]
    done = run(lab, "crawl", site.url, "--check-links", *OUTPUT, *flags)
    assert f"0 broken, {unverified} unverified" in done.stdout + done.stderr
    assert ("may have expired" in done.stdout) == bool(unverified)
