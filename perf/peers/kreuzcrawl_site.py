"""Crawls a loopback site to Markdown with kreuzcrawl, as JSON Lines. Usage: kreuzcrawl_site.py URL"""

import asyncio
import importlib
import json
import sys


async def main(url: str) -> None:
    # Only the benchmark's own environment has it, so the type checker cannot import it.
    peer = importlib.import_module("kreuzcrawl")
    configuration = peer.CrawlConfig(
        max_depth=100,
        max_pages=100_000,
        max_concurrent=8,
        rate_limit_ms=0,
        stay_on_domain=True,
        soft_http_errors=True,
        download_documents=False,
        include_paths=[r"\.html$"],
        browser=peer.BrowserConfig(mode="never"),
        ssrf=peer.SsrfPolicy(deny_private=False),
    )
    for page in (await peer.crawl(peer.create_engine(configuration), url)).pages:
        print(json.dumps({"url": page.url, "markdown": page.markdown.content if page.markdown else ""}))


asyncio.run(main(sys.argv[1]))
