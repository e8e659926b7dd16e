"""The unmodified Firecrawl and MCP clients, on python3-doc. It needs the packages of requirements.txt."""

import asyncio
import functools
import json
import socket
import threading
import time
from collections.abc import Callable
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest
from firecrawl import Firecrawl
from firecrawl.v2.types import PaginationConfig
from firecrawl.v2.utils.error_handler import FirecrawlError
from harness import free_port
from mcp import Client, StdioServerParameters
from ScrapeAPI.support import FAST, Lab, Reply, Served, Site, Skip, wait_until

pytestmark = [pytest.mark.slow, pytest.mark.scrape]

DOCUMENTATION = Path("/usr/share/doc/python3/html")


class Files(SimpleHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, format: str, *arguments: Any) -> None:
        pass


def documentation(lab: Lab) -> str:
    if not DOCUMENTATION.exists():
        raise Skip("python3-doc is not installed: run scripts/bootstrap --test")
    server = ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Files, directory=str(DOCUMENTATION)))
    server.handle_error = lambda *_: None
    threading.Thread(target=server.serve_forever, daemon=True).start()
    lab.callback(server.server_close)
    lab.callback(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}"


def test_the_same_pages_as_a_crawl(lab: Lab) -> None:
    url, output = documentation(lab) + "/index.html", lab.directory / "items.jsonl"
    flags = ["--allow-private", "--delay=0", "--no-state", "--content=markdown", "-o", output]
    lab.mocra("crawl", url, *flags, check=False)
    items = {item["url"]: item for item in map(json.loads, output.read_bytes().splitlines())}
    assert len(items) > 500

    command = [f"--port={free_port()}", *FAST]
    served = Served(lab, *command)
    client = Firecrawl(api_key=served.key, api_url=served.url)
    assert client.scrape(url).markdown == items[url]["markdown"]
    assert {link.url for link in client.map(url, timeout=300_000).links} == items.keys()

    job = client.start_crawl(url).id
    first_page = PaginationConfig(auto_paginate=False)
    wait_until("some pages", lambda: client.get_crawl_status(job, first_page).completed > 20, 300)
    served.kill()
    stored = (lab.directory / f"mocra-data/runs/{job}/items.jsonl").read_bytes().count(b"\n")
    assert stored < len(items), "the job had ended before the kill"
    Served(lab, *command)
    wait_until("the end", lambda: client.get_crawl_status(job).status != "scraping", 600, interval=2)
    status = client.get_crawl_status(job)
    assert (status.status, status.completed) == ("completed", len(items))
    assert sorted(page.metadata.url for page in status.data) == sorted(items)
    for page in status.data:
        item = items[page.metadata.url]
        assert page.metadata.status_code == item["status"]
        assert not item.get("markdown") or page.markdown == item["markdown"], item["url"]
    assert client.get_crawl_errors(job).errors == []

    some = sorted(items)[10:15]
    batch = client.batch_scrape(some, formats=["links"], poll_interval=1)
    assert sorted(page.metadata.source_url for page in batch.data) == some and all(
        p.links for p in batch.data
    )
    assert len(client.crawl(url, limit=7, poll_interval=1).data) == 7
    assert client.cancel_crawl(slow := client.start_crawl(url, delay=5).id)
    assert client.get_crawl_status(slow).status == "cancelled"


def test_the_client_raises_each_cause(lab: Lab) -> None:
    def endless() -> Any:
        while True:
            time.sleep(0.05)
            yield b" "

    robots = Reply("User-agent: *\nDisallow: /secret", "text/plain")
    site = Site(lab, {"/robots.txt": robots, "/big": Reply("x" * (11 << 20)), "/slow": Reply(endless)})
    served = Served(lab, "--port=0", *FAST)
    client = Firecrawl(api_key=served.key, api_url=served.url)
    closed = lab.enter_context(socket.socket())
    closed.bind(("127.0.0.1", 0))
    unreachable = f"http://127.0.0.1:{closed.getsockname()[1]}/"
    cases: list[tuple[Callable[[], Any], str]] = [
        (lambda: client.scrape(site.url + "/secret"), "robots.txt"),
        (lambda: client.scrape(site.url + "/big"), "too large"),
        (lambda: client.scrape(site.url + "/slow", timeout=1000), "timeout of 1000 ms"),
        (lambda: client.scrape(unreachable), "connect"),
        (lambda: client.crawl(site.url + "/secret", poll_interval=1), "robots.txt"),
        (lambda: client.scrape(site.url, formats=["summary"]), '"summary" is not supported'),
        (lambda: client.scrape(site.url, include_tags=["["]), "includeTags"),
        (lambda: client.search("otters"), "not supported"),
        (lambda: Firecrawl(api_key="wrong", api_url=served.url).scrape(site.url), "not valid"),
    ]
    for call, cause in cases:
        try:
            call()
        except FirecrawlError as error:
            assert cause in str(error), (cause, error)
        else:
            raise AssertionError(f"no error with {cause!r}")


async def use_tools(binary: str, arguments: list[str], url: str) -> None:
    async with Client(StdioServerParameters(command=binary, args=["mcp", *arguments])) as client:
        tools = await client.list_tools()
        assert [tool.name for tool in tools.tools] == ["scrape", "map", "crawl", "read_more"]

        async def read(name: str, **arguments: Any) -> str:
            result, text = await client.call_tool(name, arguments), ""
            while True:
                assert not result.is_error and len(result.content[0].text.encode()) <= 20_000, result
                text += result.content[0].text
                if len(result.content) == 1:
                    return text
                result = await client.call_tool("read_more", {"cursor": result.content[1].text.split('"')[1]})

        page = await read("scrape", url=url + "/tutorial/classes.html")
        assert len(page) > 20_000 and "Generator Expressions" in page
        assert url + "/tutorial/venv.html" in await read("map", url=url + "/tutorial/")
        pages = await read("crawl", url=url + "/tutorial/index.html", limit=12)
        assert pages.count(f"URL: {url}/tutorial/") == 12 and pages.endswith("Pages: 12"), pages[-300:]
        assert (await client.call_tool("scrape", {"url": "ftp://files"})).is_error


def test_the_mcp_client_calls_each_tool(lab: Lab) -> None:
    url = documentation(lab)
    asyncio.run(use_tools(lab.binary, FAST, url))
    served = Served(lab, "--port=0", *FAST)
    asyncio.run(
        use_tools(lab.binary, ["--api", served.url, "--key-file", f"{lab.directory}/mocra-data/keys"], url)
    )
