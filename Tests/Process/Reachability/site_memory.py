"""What a resumed crawl still knows about its sites."""

import time

import pytest
from Reachability.frontier import Web, page, warning
from Reachability.network import Reply


@pytest.mark.parametrize(("status", "fetched"), [(503, "/a"), (200, "/b")])
def test_stored_rules_apply_after_a_resume_only_if_robots_txt_fails(lab, status, fetched):
    def serve(host, path):
        return robots if path == "/robots.txt" else page(path, ["/next"] if path == "/" else ["/a", "/b"])

    robots = Reply("User-agent: *\nDisallow: /b$\n", "text/plain")
    web = Web(lab, ["site.test"], serve)
    web.crawl(web.url("site.test"), "--state", "state", "--max-pages", "1", code=4)
    robots = Reply("User-agent: *\nDisallow: /a\n", "text/plain", status=status)
    web.resume("--max-pages", "-")
    assert web.pages() == ["/", "/next", fetched]


def test_a_proven_mirror_stays_merged_after_a_resume(lab):
    def serve(host, path):
        if path == "/robots.txt":
            return None
        number = int(path[1:] or 0)
        return page(path, [web.url(name, f"/{number + 1}") for name in names if number < 40])

    names = ["same.test", "www.same.test"]
    web = Web(lab, names, serve)
    first = web.crawl(*map(web.url, names), "--state", "state", "--delay", "20", "--max-pages", "30", code=4)
    assert warning(first, "mirror")["subject"] == "same.test"
    before = web.pages("same.test")
    web.resume("--max-pages", "-")
    assert web.pages("same.test") == before
    assert len(web.pages("www.same.test")) == 41


@pytest.mark.slow
@pytest.mark.reachability
def test_a_resumed_list_waits_for_a_host_that_has_served_pages(lab):
    def serve(host, path):
        if path == "/robots.txt":
            return None
        return Reply(status=503) if host == "down.test" and time.monotonic() < back_at else page(path)

    names, back_at = ["down.test", "up.test"], 0
    web = Web(lab, names, serve)
    # Each host serves six pages first, and five earn it the longer patience.
    urls = [web.url(name, f"/{n}\n") for name in names for n in range(12)]
    (lab.directory / "list").write_text("".join(urls))
    web.crawl("--from", "list", "--list", "--state", "state", "--delay", "300", "--max-pages", "12", code=4)
    back_at = time.monotonic() + 70
    assert web.resume("--max-pages", "-")["status_classes"] == {"2xx": 24}
