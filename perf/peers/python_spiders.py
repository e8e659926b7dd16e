"""The spiders of compare_python.py, which changes only their import for Scrapy."""

import time
from collections.abc import Iterator
from typing import Any

from mocra_crawler import Spider


class Rows(Spider):
    name = "json"

    def parse(self, response: Any) -> Iterator[Any]:
        page = response.json()
        yield {"id": page["id"], "name": page["name"], "offers": len(page["offers"])}
        for link in page["next"]:
            yield response.follow(link)


class Shop(Spider):
    name = "shop"

    def parse(self, response: Any) -> Iterator[Any]:
        yield {
            "name": response.css("h1::text").get(),
            "price": response.css(".price::text").get(),
            "tags": response.css(".tags li::text").getall(),
        }
        for link in response.css(".related a::attr(href)").getall():
            yield response.follow(link)


class Slow(Shop):
    name = "slow"
    seconds = "0"

    def parse(self, response: Any) -> Iterator[Any]:
        time.sleep(float(self.seconds))
        return super().parse(response)
