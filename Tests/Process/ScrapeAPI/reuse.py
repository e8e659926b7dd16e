"""A scrape gives the same result in a run that has served others as in a new one."""

from concurrent.futures import ThreadPoolExecutor

from ScrapeAPI.support import Reply, Site, article, redirect, refusal, scrape, start_node
from URLs.shortcuts import Scripted, setting


def title(node, url, **options):
    return scrape(node, url, **options)["metadata"].get("title")


def test_each_scrape_fetches_its_page_and_has_its_own_options(lab):
    site = Site(lab, {"/old": redirect("/a"), "/b": article("bees")})
    node = start_node(lab, {"limits": {"accounts": [{"match": "key-*", "max_pages": 2}]}})
    for topic in ["ants", "moths", "wasps"]:
        site.pages["/a"] = article(topic)
        assert [title(node, site.url + path) for path in ["/old", "/a", "/b"]] == [topic, topic, "bees"]
    assert scrape(node, site.url + "/a", formats=["links"]).keys() == {"links", "metadata"}
    document = scrape(node, site.url + "/b")
    assert document.keys() == {"markdown", "metadata"}
    assert document["metadata"]["sourceURL"] == site.url + "/b"
    assert node.metric("mocra_fetch_requests_total") == len(site.paths) - 1 == 14


def test_a_cookie_lasts_for_its_own_scrape(lab):
    def serve(request):
        if request.path == "/offer":
            return setting("visitor=1", article("offer"))
        if request.headers["Cookie"] == "visitor=1":
            return article("member")
        if request.path == "/gate":
            return setting("visitor=1", redirect("/gate"))
        return Reply("<title>closed</title>No entry", status=403)

    site, node = Scripted(lab, serve), start_node(lab)
    paths = ["/gate", "/gate", "/page", "/offer", "/page"]
    assert [title(node, site.url + path) for path in paths] == [
        "member",
        "member",
        "closed",
        "offer",
        "closed",
    ]
    assert [cookie for path, cookie in site.requests if path == "/page"] == [None, None]


def test_an_error_names_only_its_own_scrape(lab):
    pages = {"/robots.txt": Reply("User-agent: *\nCrawl-delay: 2\nDisallow: /secret", "text/plain")}
    site, node = Site(lab, pages | {"/": article("ants")}), start_node(lab)
    other = Site(lab, {"/": article("bees")}, host="127.0.0.2")
    assert title(node, site.url) == "ants"
    assert scrape(node, other.url + "/missing")["metadata"]["statusCode"] == 404
    assert title(node, other.url) == "bees"
    refusal(node, "/v2/scrape", {"url": site.url + "/secret"}, 403, "robots.txt")
    assert title(node, site.url) == "ants"
    error = refusal(node, "/v2/scrape", {"url": site.url, "timeout": 1}, 408, "1 ms")["error"]
    assert "secret" not in error and "missing" not in error
    assert title(node, other.url) == "bees"


def test_a_retry_gives_later_scrapes_no_delay(lab):
    def serve(request):
        is_refused = request.path.startswith("/busy") and site.paths.count(request.path) == 1
        return Reply("Later", status=429) if is_refused else article("ants")

    site, node = Scripted(lab, serve), start_node(lab, {"politeness": {"adaptive": True}})
    assert [title(node, site.url + path) for path in ["/busy1", "/busy2"]] == ["ants"] * 2
    for path in ["/a", "/b", "/c"]:
        response = node.request("POST", "/v2/scrape", {"url": site.url + path, "timeout": 100})
        assert "has a delay" not in response.body.get("error", "")


def test_an_operators_changes_apply_to_the_next_scrape(lab):
    site, node = Site(lab, {"/": article("ants")}), start_node(lab)
    agents = []
    site.observers.append(lambda request: agents.append(request.headers["User-Agent"]))
    scrape(node, site.url)
    blocked = lab.directory / "blocked.txt"
    blocked.write_text("# none\n")
    node.configure(
        {"download_config": {"user_agent": "other/1"}, "frontier": {"block_lists": [str(blocked)]}}
    )
    node.write_config()
    node.post("/control/reload")
    scrape(node, site.url)
    assert agents[-1] == "other/1"

    node.call("DELETE", "/frontier/127.0.0.1?reason=asked")
    count = len(agents)
    assert node.request("POST", "/v2/scrape", {"url": site.url}).status in (403, 422)
    assert len(agents) == count

    other = Site(lab, {"/": article("bees")}, host="127.0.0.2")
    scrape(node, other.url)
    blocked.write_text("127.0.0.2\n")
    assert node.request("POST", "/v2/scrape", {"url": other.url}).status in (403, 422)
    assert other.paths == ["/robots.txt", "/"]


def test_concurrent_scrapes_get_their_own_documents(lab):
    # It exceeds the rounds of a run.
    count = 600
    site = Site(lab, {f"/{n}": Reply(f"<title>{n}</title><p>Text") for n in range(count)})
    node = start_node(lab, {"api": {"rate_limit": 100_000}})
    with ThreadPoolExecutor(2) as callers:
        found = list(callers.map(lambda n: title(node, f"{site.url}/{n}"), range(count)))
    assert found == [str(n) for n in range(count)]
    assert node.metric("mocra_fetch_requests_total") == count
    node.stop()
