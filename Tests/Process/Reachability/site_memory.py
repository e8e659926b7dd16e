"""What a resumed crawl still knows about its sites."""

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
