"""The scrape API, `mocra serve` and `mocra mcp`."""

import json
import os
import random
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import STEADY_RAFT
from ScrapeAPI.support import (
    ENABLED,
    FAST,
    KEY,
    Lab,
    Reply,
    Served,
    Site,
    article,
    chain,
    finished,
    links,
    paths,
    record_headers,
    redirect,
    refusal,
    scrape,
    start_node,
    untrusted,
    wait_until,
)

ROBOTS = Reply("User-agent: *\nDisallow: /docs/secret\n", "text/plain")


def held(lab: Lab) -> tuple[Reply, threading.Event]:
    """A page whose body ends when the event is set."""
    release = threading.Event()
    lab.callback(release.set)

    def body() -> Iterable[bytes]:
        while not release.wait(0.05):
            yield b" " * 1000
        yield b"<p>Released"

    return Reply(body), release


def test_documents_report_their_gaps(lab: Lab) -> None:
    shell = Reply("<div id=app></div><script>app.textContent = 'Open'</script>")
    site = Site(lab, {"/shell": shell, "/whole": article("otters")})
    node = start_node(lab)
    assert "JavaScript" in scrape(node, site.url + "/shell")["warning"]
    assert "warning" not in scrape(node, site.url + "/whole")


def test_scrapes(lab: Lab) -> None:
    page = article(
        "otters", '<meta name=description content="Of otters">', '<p class=ad>Buy <a href="x">now</a>'
    )
    site = Site(lab, {"/a": page, "/old": redirect("/a"), "/data": Reply('{"a": 1}', "application/json")})
    node = start_node(lab)
    formats = ["markdown", {"type": "html"}, "rawHtml", "links"]
    ignored = {"unknown": {"key": 1}, "mobile": False, "waitFor": None, "skipTlsVerification": True}
    document = scrape(node, site.url + "/old", formats=formats, **ignored)
    assert node.metric("mocra_fetch_requests_total") == 2
    assert document["markdown"] + "\n" == lab.mocra("scrape", site.url + "/a", "--allow-private").stdout
    assert "<h1>About otters</h1>" in document["html"] and "Imprint" not in document["html"]
    assert document["rawHtml"] == page.body
    assert document["links"] == [site.url + "/", site.url + "/x"]
    expected = {"sourceURL": site.url + "/old", "url": site.url + "/a", "statusCode": 200, "title": "otters"}
    assert document["metadata"].items() >= (expected | {"description": "Of otters"}).items()

    whole = scrape(node, site.url + "/a", onlyMainContent=False, excludeTags=[".ad", "nav"])["markdown"]
    assert "Imprint" in whole and "Buy" not in whole and "Navigation" not in whole
    chosen = scrape(node, site.url + "/a", includeTags=["footer", "h1", ".ad"], excludeTags=["a"])["markdown"]
    assert chosen.split() == ["#", "About", "otters", "Buy", "Imprint"]

    assert scrape(node, site.url + "/data", headers={"Cookie": "a=b"})["markdown"] == '{"a": 1}'
    assert site.requests[-1] == ("/data", "a=b")
    missing = scrape(node, site.url + "/missing")
    assert missing["metadata"]["statusCode"] == 404 and "404" in missing["metadata"]["error"]
    assert site.paths.count("/robots.txt") == 1
    assert node.runs() == []
    assert {"/v2/scrape", "/v2/batch/scrape/{id}/errors"} < node.get("/openapi.json")["paths"].keys()


def test_each_failure_has_its_cause(lab: Lab) -> None:
    pages = {"/robots.txt": ROBOTS, "/big": Reply("x" * 200_000), "/slow": held(lab)[0], "/a": redirect("/a")}
    site = Site(lab, pages | {"/zip": Reply(b"PK", "application/zip"), "/via": redirect("/docs/secret")})
    config = {"download_config": {"max_response_size": 100_000}, "crawler": {"request_max_retries": 0}}
    node, url = start_node(lab, config), site.url
    closed = lab.enter_context(socket.socket())
    closed.bind(("127.0.0.1", 0))
    unreachable = f"http://127.0.0.1:{closed.getsockname()[1]}/"
    for body, status, cause in [
        ({"url": url + "/docs/secret"}, 403, "robots.txt"),
        ({"url": url + "/via"}, 403, "robots.txt"),
        ({"url": url + "/big"}, 422, "too large"),
        ({"url": url + "/slow", "timeout": 200}, 408, "200 ms"),
        ({"url": url + "/zip"}, 422, "application/zip"),
        ({"url": url + "/a"}, 422, "redirect"),
        ({"url": unreachable}, 422, "connect"),
        ({"url": "file:///tmp/page"}, 422, "url: "),
        ({}, 400, "url is required"),
        ([], 400, "object"),
        ({"url": url, "timeout": "soon"}, 400, "timeout"),
        ({"url": url, "formats": ["summary"]}, 400, '"summary" is not supported'),
        ({"url": url, "actions": [{"type": "pdf"}]}, 400, '"pdf" is not supported'),
        ({"url": url, "mobile": True}, 400, "mobile is not supported"),
        ({"url": url, "includeTags": ["a["]}, 422, "includeTags"),
        ({"url": url, "headers": {"X": "a\r\nY: b"}}, 422, "headers"),
        ({"url": url, "headers": {"Host": "other"}}, 422, "cannot be set"),
    ]:
        refusal(node, "/v2/scrape", body, status, cause)
    assert "/docs/secret" not in site.paths
    insecure = {"url": untrusted(lab), "skipTlsVerification": True}
    assert "skipTlsVerification" in refusal(node, "/v2/scrape", insecure, 422, "certificate")["details"]
    refusal(node, "/v2/map", {"url": unreachable}, 422, "connect")
    refusal(node, "/v2/crawl", {"url": url, "ignoreRobotsTxt": True}, 400, "ignoreRobotsTxt is not supported")
    refusal(node, "/v2/crawl", {"url": url, "includePaths": ["("]}, 422, "includePaths")
    refusal(node, "/v2/search", {}, 404, "not supported")
    job = finished(node, "/v2/crawl/" + node.post("/v2/crawl", {"url": unreachable})["id"])
    assert (job["success"], job["status"]) == (False, "failed") and "connect" in job["error"], job
    assert node.request("POST", "/tasks/dispatch", {"module": "scrape-api"}).status == 409

    urls = [url + "/big", url + "/docs/secret", url + "/missing", unreachable, "ftp://files"]
    started = node.post("/v2/batch/scrape", {"urls": urls})
    assert started["invalidURLs"] == ["ftp://files"]
    path = started["url"].removeprefix(node.api)
    job = finished(node, path)
    assert "2 of 4 URLs have no document" in job["warning"]
    documents = {each["metadata"]["url"]: each["metadata"] for each in job["data"]}
    assert documents.keys() == {urls[0], urls[2]} and "too large" in documents[urls[0]]["error"]
    errors = node.get(path + "/errors")
    assert errors["robotsBlocked"] == [urls[1]]
    assert [(error["url"], error["code"]) for error in errors["errors"]] == [(unreachable, "connect")]
    (node.data / "runs" / started["id"] / "items.jsonl").unlink()
    assert node.request("GET", path).status == 410


def test_headers_stay_on_the_site(lab: Lab) -> None:
    other = Site(lab, {"/": links(), "/moved": links()}, host="127.0.0.2")
    pages = {"/": links("/a", "/out", other.url), "/a": links(), "/out": redirect(other.url + "/moved")}
    site, node = Site(lab, pages), start_node(lab)
    seen, other_seen = record_headers(site), record_headers(other)
    options = {"headers": {"X-Session": "1", "Cookie": "a=b", "Accept-Language": "fr"}}
    scrape(node, site.url + "/out", **options)
    body = {"url": site.url, "allowExternalLinks": True, "scrapeOptions": options}
    assert len(finished(node, "/v2/crawl/" + node.post("/v2/crawl", body)["id"])["data"]) == 4
    for path in pages:
        assert seen[path] >= options["headers"].keys()
    for path in other.pages:
        assert other_seen[path] & options["headers"].keys() == {"Accept-Language"}


def test_scrapes_share_no_cookie_header_or_page(lab: Lab) -> None:
    cacheable = {"Cache-Control": "public, max-age=3600", "ETag": '"1"', "Set-Cookie": "set=1; Path=/"}
    site = Site(lab, {"/": Reply("For acme", "text/plain", headers=cacheable)})
    node = start_node(lab, {"download_config": {"enable_session": True}})
    seen = []
    site.observers.append(lambda request: request.path == "/" and seen.append(set(request.headers)))

    def text(account: str, **options: Any) -> str:
        return node.post(f"/v2/scrape?account={account}", {"url": site.url, **options})["data"]["markdown"]

    assert text("acme", headers={"Authorization": "Bearer acme", "Cookie": "own=1"}) == "For acme"
    site.pages["/"] = Reply("For anybody", "text/plain", headers=cacheable)
    assert [text("zeta"), text("acme")] == ["For anybody"] * 2
    private = {"Authorization", "Cookie", "If-None-Match"}
    assert [names & private for names in seen] == [{"Authorization", "Cookie"}, set(), set()]


def test_a_pause_refuses_scrapes_until_it_ends(lab: Lab) -> None:
    site, node = Site(lab, {"/": links()}), start_node(lab)
    node.post("/control/pause", {"scope": "node"})
    refusal(node, "/v2/scrape", {"url": site.url}, 503, "paused")
    node.stop()
    node.start()
    refusal(node, "/v2/scrape", {"url": site.url}, 503, "paused")
    node.post("/control/resume", {"scope": "node"})
    scrape(node, site.url)


def test_crawls_and_maps(lab: Lab) -> None:
    other = Site(lab, {"/": links("/deeper")}, host="127.0.0.2")
    home = links("a", "b?page=2", "secret", "/blog/", other.url + "/", "a#part")
    pages = {"/docs/": home, "/docs/a": links("deep"), "/docs/b?page=2": links(), "/docs/deep": links()}
    site = Site(lab, pages | {"/robots.txt": ROBOTS, "/blog/": links(), "/moved/": redirect("/docs/")})
    node, url = start_node(lab), site.url + "/docs/"
    everything = sorted(pages)

    def crawl(**options: Any) -> list[str]:
        path = "/v2/crawl/" + node.post("/v2/crawl", {"url": url, **options})["id"]
        job = finished(node, path, "?limit=3")
        assert (job["status"], job["completed"], job["total"]) == ("completed", *[len(job["data"])] * 2), job
        assert "warning" not in job, job
        return paths(site, job["data"])

    def mapped(**options: Any) -> list[str]:
        found = node.post("/v2/map", {"url": url, **options})["links"]
        return sorted(link["url"].removeprefix(site.url) for link in found)

    assert crawl() == crawl(url=site.url + "/moved/") == everything
    assert crawl(crawlEntireDomain=True, excludePaths=["^/docs/a$"]) == ["/blog/", "/docs/", "/docs/b?page=2"]
    assert crawl(maxDiscoveryDepth=1, includePaths=["/(a|deep)$"]) == ["/docs/", "/docs/a"]
    assert len(crawl(limit=2)) == 2
    assert other.paths == []
    assert crawl(allowExternalLinks=True) == [*everything, other.url + "/"]
    assert mapped(ignoreQueryParameters=False) == [*everything, "/docs/secret"]
    assert mapped(search="DEEP") == ["/docs/deep"] and mapped(search="nothing") == []
    assert len(mapped(limit=2)) == 2

    listed = "".join(f"<url><loc>{site.url}{path}</loc></url>" for path in ["/docs/listed", "/blog/"])
    site.pages["/sitemap.xml"] = Reply(f"<urlset>{listed}</urlset>", "application/xml")
    site.pages["/docs/listed"] = links()
    assert mapped() == ["/docs/", "/docs/a", "/docs/b", "/docs/listed", "/docs/secret"]
    assert mapped(sitemap="only") == crawl(sitemap="only") == ["/docs/", "/docs/listed"]
    assert crawl(sitemap="skip") == everything

    site.pages |= {"/docs/3.1": redirect("/docs/3.1/"), "/docs/3.1/": links("a", "../a")}
    assert crawl(url=url + "3.1") == ["/docs/3.1/", "/docs/3.1/a"]


def test_a_job_survives_a_kill(lab: Lab) -> None:
    site = Site(lab, chain(30))
    last, (site.pages["/10"], release) = site.pages["/10"], held(lab)
    node = start_node(lab)
    body = {"url": site.url + "/0", "crawlEntireDomain": True, "limit": 20}
    body["scrapeOptions"] = {"headers": {"Cookie": "secret=1"}}
    once = {"x-idempotency-key": "once"}
    job = node.call("POST", "/v2/crawl", body, once)["id"]
    assert node.call("POST", "/v2/crawl", body, once)["id"] == job
    wait_until("ten documents", lambda: len(node.get(f"/v2/crawl/{job}")["data"]) == 10)
    assert "secret" not in json.dumps(node.runs())
    node.kill()
    site.pages["/10"] = last
    release.set()
    status = finished(node.start(), f"/v2/crawl/{job}", "?limit=7")
    assert paths(site, status["data"]) == sorted(f"/{n}" for n in range(20)) and status["completed"] == 20
    assert ("/19", "secret=1") in site.requests
    assert node.request("GET", f"/v2/crawl/{job}?cursor=1-5").status == 409
    assert node.request("GET", f"/v2/batch/scrape/{job}").status == 404
    assert node.request("GET", "/v2/crawl/active").body["code"] == "unsupported"
    assert node.request("DELETE", f"/v2/crawl/{job}").status == 409


def test_limits_and_disconnects(lab: Lab) -> None:
    site = Site(lab, {"/slow": held(lab)[0], "/": links()})
    node = start_node(lab, {"api": {"max_concurrency": 3}, "politeness": {"delay_ms": 300}})
    body = json.dumps({"url": site.url + "/slow", "timeout": 300_000})
    with socket.create_connection((node.host, node.port)) as caller:
        head = f"POST /v2/scrape HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer {KEY}\r\n"
        caller.sendall(
            f"{head}Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
        )
        wait_until("the fetch", lambda: "/slow" in site.paths)
        busy = node.request("POST", "/v2/scrape", {"url": site.url})
        assert (busy.status, busy.headers["Retry-After"], busy.body["success"]) == (429, "1", False)
    wait_until("a free slot", lambda: scrape(node, site.url), timeout=20)
    wait_until("the audit entry", lambda: '"status":499' in (node.data / "audit.jsonl").read_text())

    # Separate scrapes share the host's delay.
    started = time.monotonic()
    for _ in range(3):
        scrape(node, site.url)
    assert time.monotonic() - started >= 0.6

    job = "/v2/crawl/" + node.post("/v2/crawl", {"url": site.url + "/slow"})["id"]
    assert node.call("DELETE", job)["status"] == finished(node, job)["status"] == "cancelled"
    node.post("/control/pause", {"scope": "node"})
    refusal(node, "/v2/scrape", {"url": site.url}, 503, "paused")

    limited = start_node(lab, {"limits": {"accounts": [{"match": "key-*", "rate": 0.001}]}})
    scrape(limited, site.url)
    refusal(limited, "/v2/crawl", {"url": site.url, "account": "other"}, 429, "key-")


def test_scrapes_share_the_limits_of_accounts_and_addresses(lab: Lab) -> None:
    slow, release = held(lab)
    site = Site(lab, {"/slow": slow, "/": links()})
    accounts = [{"match": "key-*", "max_runs": 1}]
    node = start_node(lab, {"limits": {"accounts": accounts}, "politeness": {"per_address_delay_ms": 300}})
    first = ThreadPoolExecutor().submit(scrape, node, site.url + "/slow")
    wait_until("the fetch", lambda: "/slow" in site.paths)
    refusal(node, "/v2/map", {"url": site.url}, 429, "max_runs")
    release.set()
    assert first.result()["markdown"] == "Released"
    started = time.monotonic()
    for _ in range(3):
        scrape(node, site.url)
    assert time.monotonic() - started >= 0.6 and site.paths.count("/robots.txt") == 1


def test_a_stopping_node_answers_its_scrapes(lab: Lab) -> None:
    slow, release = held(lab)
    site, other = Site(lab, {"/slow": slow}), Site(lab, {"/": held(lab)[0]}, host="127.0.0.2")
    node, callers = start_node(lab), ThreadPoolExecutor()
    finishing = callers.submit(scrape, node, site.url + "/slow")
    aborted = callers.submit(refusal, node, "/v2/scrape", {"url": other.url}, 503, "stopping")
    wait_until("the fetches", lambda: "/slow" in site.paths and "/" in other.paths)
    node.signal(signal.SIGTERM)
    wait_until("the stop", lambda: "the node is stopping" in node.log)
    refusal(node, "/v2/scrape", {"url": site.url}, 503, "stopping")
    release.set()
    assert finishing.result()["markdown"] == "Released"
    node.signal(signal.SIGTERM)
    assert aborted.result()["code"] == "stopping"
    node.wait_exit()


def test_any_member_serves_a_job(lab: Lab) -> None:
    site = Site(lab, chain(5) | {"/robots.txt": Reply("User-agent: *\nDisallow: /4", "text/plain")})
    nodes = lab.cluster(2, ENABLED | STEADY_RAFT).nodes
    body = {"url": site.url + "/0", "crawlEntireDomain": True, "scrapeOptions": {"headers": {"A": "secret"}}}
    # An election can interrupt the request.
    job = wait_until("a job", lambda: nodes[0].call("POST", "/v2/crawl", body, {"x-idempotency-key": "1"}))
    path = "/v2/crawl/" + job["id"]
    for node in nodes:
        assert paths(site, finished(node, path, "?limit=3")["data"]) == ["/0", "/1", "/2", "/3"]
        assert node.get(path + "/errors")["robotsBlocked"] == [site.url + "/4"]
        assert node.request("GET", path + "?cursor=1-5").body["code"] == "cursor"
        assert "secret" not in json.dumps(node.runs())
        assert scrape(node, site.url + "/1")["metadata"]["statusCode"] == 200


def mutated(seed: int, text: bytes) -> bytes:
    choices, data = random.Random(seed), bytearray(text)
    for _ in range(choices.randint(1, 3)):
        at = choices.randrange(len(data))
        data[at : at + choices.randint(0, 6)] = choices.choice(
            [b"", b"null", b"[", b"1e99", b'"', b"\xff", b"-1"]
        )
    return bytes(data)


def test_serve(lab: Lab) -> None:
    site = Site(lab, {"/": links()})
    first = Served(lab, "--port=0")
    status, body = first.post("/v2/scrape", {"url": site.url})
    assert status == 403 and "not public" in body["error"] and site.paths == [], body
    assert first.post("/v2/scrape", {"url": site.url}, key="wrong")[0] == 401
    assert (lab.directory / "mocra-data/keys").stat().st_mode & 0o077 == 0
    first.kill()

    second = Served(lab, "--port=0", *FAST, "--set=api.rate_limit=100000")
    assert second.key == first.key and len(first.key) >= 32
    assert second.post("/v2/scrape", {"url": site.url})[1]["data"]["markdown"] == "Links:"
    # Without a URL, whatever else a body has is read and nothing is fetched.
    actions = [{"type": "wait", "milliseconds": 5}, {"type": "press", "key": "Tab"}]
    options = {"formats": [{"type": "html"}], "actions": actions, "headers": {"A": "b"}, "includeTags": ["p"]}
    text = json.dumps({"limit": 5, "delay": 0.5, "includePaths": ["a+"], "scrapeOptions": options}).encode()
    for seed in range(100):
        status, body = second.post("/v2/crawl", mutated(seed, text))
        assert status in (400, 422) and body["error"], (seed, status, body)


def test_mcp(lab: Lab) -> None:
    site = Site(lab, chain(3) | {"/long": Reply("ü" * 1000 + "!", "text/plain; charset=utf-8")})
    site.pages["/robots.txt"] = ROBOTS
    (temporary := lab.directory / "tmp").mkdir()
    pipe, environment = subprocess.PIPE, os.environ | {"TMPDIR": str(temporary)}
    server = subprocess.Popen([lab.binary, "mcp", *FAST], stdin=pipe, stdout=pipe, text=True, env=environment)
    lab.enter_context(server)
    lab.callback(server.kill)

    def exchange(line: str) -> Any:
        print(line, file=server.stdin, flush=True)
        return json.loads(server.stdout.readline())

    def ask(method: str, **params: Any) -> Any:
        return exchange(json.dumps({"jsonrpc": "2.0", "id": "a", "method": method, "params": params}))

    def call(name: str, **arguments: Any) -> list[str]:
        result = ask("tools/call", name=name, arguments=arguments)["result"]
        return [("error: " if result["isError"] else "") + part["text"] for part in result["content"]]

    assert ask("initialize", protocolVersion="2025-06-18")["result"]["protocolVersion"] == "2025-06-18"
    assert [tool["name"] for tool in ask("tools/list")["result"]["tools"]] == [
        "scrape",
        "map",
        "crawl",
        "read_more",
    ]
    assert (exchange("{")["error"]["code"], ask("other")["error"]["code"]) == (-32700, -32601)
    refusal = ask("tools/list", _meta={"io.modelcontextprotocol/protocolVersion": "2026-07-28"})["error"]
    assert (refusal["code"], refusal["data"]["supported"][0]) == (-32022, "2025-11-25")
    parts = [call("scrape", url=site.url + "/long", maxBytes=501)]
    while len(parts[-1]) == 2:
        parts.append(call("read_more", cursor=parts[-1][1].split('"')[1], maxBytes=501))
    assert len(parts) == 5 and all(len(part[0].encode()) <= 501 for part in parts)
    assert "".join(part[0] for part in parts) == f"URL: {site.url}/long\n\n" + "ü" * 1000 + "!"
    site.pages["/"] = links("/0")
    assert call("map", url=site.url)[0].startswith("URLs found: 4\n")
    [text] = call("crawl", url=site.url, limit=3)
    assert text.count("URL: ") == 3 and text.endswith("Crawl completed. Pages: 3"), text
    site.pages["/docs/"] = links("secret")
    [text] = call("crawl", url=site.url + "/docs/")
    assert text.endswith(f"Pages: 1\nNot fetched: {site.url}/docs/secret: forbidden by robots.txt"), text
    assert call("scrape", url=5) == ["error: url: accepted: a string"]
    assert call("scrape", url="ftp://files")[0].startswith("error: url: ")
    server.stdin.close()
    assert server.wait(60) == 0 and list(temporary.iterdir()) == []


def test_mcp_batches(lab: Lab) -> None:
    site = Site(lab, {"/": Reply("Tea", "text/plain")})
    notice = {"jsonrpc": "2.0", "method": "notifications/initialized"}
    scrape = {"name": "scrape", "arguments": {"url": site.url}}
    requests = [
        {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": scrape},
        {"jsonrpc": "2.0", "id": 2, "method": "ping"},
    ]
    lines = "".join(json.dumps(batch) + "\n" for batch in ([], [notice], [*requests, notice, 5]))
    done = subprocess.run(
        [lab.binary, "mcp", *FAST], input=lines, capture_output=True, text=True, timeout=120
    )
    empty, responses = map(json.loads, done.stdout.splitlines())
    assert empty["error"]["code"] == -32600 and [response["id"] for response in responses] == [1, 2, None]
    assert responses[0]["result"]["content"][0]["text"].endswith("Tea"), responses
    assert (responses[1]["result"], responses[2]["error"]["code"]) == ({}, -32600), responses


def test_mcp_keeps_its_connection_and_outlasts_a_restart_of_its_node(lab: Lab) -> None:
    site, node = Site(lab, {"/": Reply("Tea", "text/plain")}), start_node(lab)
    (keys := lab.directory / "keys").touch(0o600)
    keys.write_text(KEY)
    command, pipe = [lab.binary, "mcp", "--api", node.api, "--key-file", keys], subprocess.PIPE
    server = lab.enter_context(subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True))
    lab.callback(server.kill)

    def text() -> str:
        params = {"name": "scrape", "arguments": {"url": site.url}}
        message = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}
        print(json.dumps(message), file=server.stdin, flush=True)
        return json.loads(server.stdout.readline())["result"]["content"][0]["text"]

    assert text().endswith("Tea") and text().endswith("Tea")
    # The other connection is the one that reads the metric.
    wait_until("the kept connection", lambda: node.metric("mocra_api_connections") == 2)
    node.kill()
    node.start()
    assert text().endswith("Tea")


def test_a_cancelled_mcp_call_cancels_its_crawl(lab: Lab) -> None:
    site, node = Site(lab, {"/": links("/slow"), "/slow": held(lab)[0]}), start_node(lab)
    (keys := lab.directory / "keys").touch(0o600)
    keys.write_text(KEY)
    command = [lab.binary, "mcp", "--api", node.api, "--key-file", keys]
    server = lab.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, text=True))
    lab.callback(server.kill)

    def send(method: str, params: Any, **fields: Any) -> None:
        message = {"jsonrpc": "2.0", "method": method, "params": params, **fields}
        print(json.dumps(message), file=server.stdin, flush=True)

    send("tools/call", {"name": "crawl", "arguments": {"url": site.url}}, id=1)
    wait_until("a status request", lambda: 'route="/v2/crawl/{id}"' in node.get("/metrics"))
    send("notifications/cancelled", {"requestId": 1})
    node.wait_for_run(node.runs()[0]["id"], "cancelled")
