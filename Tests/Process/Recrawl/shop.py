"""A shop that is edited between crawls, and a consumer that applies change items to its copy."""

import json
import os
import random
import time
import zlib
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from harness import Config, Lab, free_port
from serving import Reply, Request

Item = dict[str, Any]
PER_PAGE = 4
OUTAGES = ("503", "404", "403", "login", "empty")


class Shop:
    """`/list/N` pages list the products, which link to `/p/SKU`. Every response has noise around its content.

    Two thirds of the pages have an ETag.
    """

    def __init__(self, lab: Lab, products: int, host: str = "127.0.0.1") -> None:
        self.prices = {sku: 100 + sku for sku in range(products)}
        self.next_sku = products
        self.unlisted: set[int] = set()
        self.files: dict[str, tuple[str, Callable[[], bytes]]] = {}
        self.outage = ""
        # The outage affects only the paths with this prefix.
        self.outage_prefix = "/"
        self.on_request: Callable[[str], None] = lambda _: None
        self.log: list[tuple[str, int, float]] = []
        self.origin = lab.serve(self.reply, host, free_port()).base_url
        self.seed = self.origin + "/list/1"

    def reply(self, request: Request) -> Reply:
        self.on_request(request.path)
        status, headers, body = self.respond(request.path, request.headers.get("If-None-Match"))
        self.log.append((request.path, status, time.time()))
        return Reply(body, None, status, headers)

    def content(self, path: str) -> str | None:
        kind, _, number = path[1:].partition("/")
        if not number.isdigit():
            return None
        if kind == "p" and int(number) in self.prices:
            text = "It is made of oak, and comes with a manual, spare parts and a long warranty. " * 4
            return f"<h1>Product {number}</h1><p>{text}</p><p>It costs <b>{self.prices[int(number)]}</b>.</p>"
        listed = [sku for sku in self.prices if sku not in self.unlisted]
        start = (int(number) - 1) * PER_PAGE if kind == "list" else len(listed)
        if start >= len(listed):
            return None
        rows = "".join(
            f'<p class="row"><a href="/p/{sku}">{sku}</a> is in stock today, and it costs only'
            f" <i>{self.prices[sku]}</i> with delivery.</p>"
            for sku in listed[start : start + PER_PAGE]
        )
        has_next = start + PER_PAGE < len(listed)
        more = f'<a class="next" href="/list/{int(number) + 1}">Next</a>' if has_next else ""
        return f"<h1>Products</h1>{rows}{more}"

    def respond(self, path: str, known: str | None) -> tuple[int, dict[str, str], bytes]:
        headers = {"Content-Type": "text/html"}
        outage = self.outage if path.startswith(self.outage_prefix) else ""
        if path == "/login":
            return 200, headers, b'<form method="post"><input type="password" name="password"></form>'
        if outage == "login":
            return 302, {"Location": "/login"}, b""
        if outage:
            return (200 if outage == "empty" else int(outage)), headers, b"<p>Please come back later</p>"
        if path in self.files:
            headers["Content-Type"], body = self.files[path][0], self.files[path][1]()
            tag = zlib.crc32(body)
        elif (content := self.content(path)) is not None:
            tag, token = zlib.crc32(content.encode()), os.urandom(6).hex()
            body = (
                f'<html><head><title>Shop</title><meta name="csrf" content="{token}"></head><body>'
                f'<aside class="ad">Advert {token}</aside><main><article>{content}</article></main>'
                f"<footer>Rendered at {time.time()}</footer></body></html>"
            ).encode()
        else:
            return 404, headers, b"<p>Not found</p>"
        if path in self.files or zlib.crc32(path.encode()) % 3:
            headers["ETag"] = f'W/"{tag}"'
        return (304, headers, b"") if known and known == headers.get("ETag") else (200, headers, body)

    def edit(self, rng: random.Random) -> None:
        """Changes, deletes and adds products. The others move between the pages of the list."""
        for sku in rng.sample(list(self.prices), 3):
            self.prices[sku] = rng.choice([1, 2])
        for sku in rng.sample(list(self.prices), rng.randint(0, 2)):
            del self.prices[sku]
        for _ in range(rng.randint(0, 2)):
            self.prices = {self.next_sku: 50} | self.prices
            self.next_sku += 1

    def requests(self, path: str) -> int:
        return sum(entry[0] == path for entry in self.log)

    def pages(self) -> set[str]:
        paths = [f"/list/{number}" for number in range(1, len(self.prices) + 1)]
        paths += [f"/p/{sku}" for sku in self.prices]
        return {self.origin + path for path in paths if self.content(path)}

    def products(self) -> dict[str, int]:
        return {f"{self.origin}/p/{sku}": price for sku, price in self.prices.items()}


def keyed_module(*shops: Shop, **keys: Any) -> Config:
    """Reads the products from the list's pages alone."""
    fields = {"url": {"css": "a::attr(href)", "type": "url"}, "price": {"css": "i::text", "type": "int"}}
    step = {"key": "list", "each": "css:.row", "fields": fields, "paginate": {"css": "a.next"}}
    module = {"name": "shop", "start": [shop.seed for shop in shops], "changes": True, "item_key": "url"}
    return module | {"nodes": [step]} | keys


def read_items(path: Path) -> list[Item]:
    """The whole lines of a file that may have been cut off."""
    return [json.loads(line) for line in path.read_text().split("\n")[:-1]] if path.exists() else []


class Copy:
    """What a consumer of change items knows."""

    def __init__(self) -> None:
        self.rows: dict[str, Item] = {}

    def apply(self, items: Iterable[Item], existing: Iterable[str]) -> None:
        existing = set(existing)
        for item in items:
            if item["change"] == "removed":
                assert item["url"] not in existing, f"{item} still exists"
                self.rows.pop(item["_mocra_key"], None)
            else:
                self.rows[item["_mocra_key"]] = item

    def by_url(self, field: str) -> dict[str, Any]:
        values = {item["url"]: item.get(field) for item in self.rows.values()}
        assert len(values) == len(self.rows), "a URL has two keys"
        return values
