"""Renders a list of URLs with Playwright. usage: playwright_render.py CHROMIUM URLS ITEMS"""

import asyncio
import json
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, TextIO

from playwright.async_api import async_playwright  # type: ignore[import-not-found, unused-ignore]


async def block(route: Any) -> None:
    if route.request.resource_type in ("image", "font", "media"):
        await route.abort()
    else:
        await route.continue_()


async def work(browser: Any, urls: Iterator[str], items: TextIO) -> None:
    for url in urls:
        context = await browser.new_context()
        await context.route("**/*", block)
        page = await context.new_page()
        await page.goto(url, wait_until="networkidle")
        html = await page.content()
        print(json.dumps({"h": html.partition("<h1>")[2].partition("</h1>")[0]}), file=items)
        await context.close()


async def main() -> None:
    urls = iter(Path(sys.argv[2]).read_text().split())
    with open(sys.argv[3], "w") as items:
        # Chromium's sandbox does not run as root.
        if os.geteuid() == 0:
            os.setgid(65534)
            os.setuid(65534)
        async with async_playwright() as playwright:
            browser = await playwright.chromium.launch(executable_path=sys.argv[1], chromium_sandbox=True)
            await asyncio.gather(*(work(browser, urls, items) for _ in range(2)))
            await browser.close()


asyncio.run(main())
