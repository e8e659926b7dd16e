"""Crawls a loopback site with netweir. Usage: netweir_site.py titles|fields|markdown URL OUTPUT.jsonl"""

import importlib
import re
import sys
from collections.abc import Iterator
from typing import Any


def markdown(spider: Any, page: Any) -> Iterator[dict[str, str]]:
    yield {"url": page.url, "markdown": page.markdown(main_only=True)}


def main(job: str, url: str, output: str) -> None:
    # Only the benchmark's own environment has it, so the type checker cannot import it or see its classes.
    peer = importlib.import_module("netweir")
    selectors = {
        "titles": {"title": peer.css("title::text")},
        "fields": {
            "heading": peer.css("h1::text"),
            "code": peer.css("div pre::text"),
            "second": peer.xpath("//h2/text()"),
        },
    }
    # An Item is filled in Rust, without a call to Python. Markdown needs a callback.
    action: dict[str, Any] = (
        {"extract": type("Row", (peer.Item,), selectors[job])} if job in selectors else {"callback": job}
    )
    members = {
        "start_urls": [url],
        "settings": peer.Settings(throttle=False, start_delay=0.0, obey_tdmrep=False),
        "rules": [
            peer.Follow("a", allow=["^" + re.escape(url.rpartition("/")[0] + "/")], follow=True, **action)
        ],
        "markdown": markdown,
    }
    type("Site", (peer.Spider,), members)().run(output)


main(*sys.argv[1:])
