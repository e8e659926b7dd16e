"""The settings, item, components and spider of the Scrapy project in compare_python.py."""

from collections.abc import AsyncIterator, Iterator
from typing import Any

import scrapy

LOG_LEVEL = "ERROR"
ITEM_PIPELINES = {"shop.Prices": 300}
DOWNLOADER_MIDDLEWARES = {"shop.Token": 500}
SPIDER_MIDDLEWARES = {"shop.Source": 500}


class Product(scrapy.Item):
    name = scrapy.Field()
    price = scrapy.Field()
    tags = scrapy.Field()
    url = scrapy.Field()


class Prices:
    def process_item(self, item: Product) -> Product:
        item["price"] = float(item["price"])
        return item


class Token:
    def process_request(self, request: scrapy.Request) -> None:
        request.headers["X-Token"] = "tea"


class Source:
    async def process_spider_output(self, response: Any, result: AsyncIterator[Any]) -> AsyncIterator[Any]:
        async for value in result:
            if isinstance(value, Product):
                value["url"] = response.url
            yield value


class Shop(scrapy.Spider):
    name = "shop"
    allowed_domains = ["127.0.0.1"]

    def parse(self, response: Any) -> Iterator[Any]:
        yield Product(
            name=response.css("h1::text").get(),
            price=response.css(".price::text").get(),
            tags=response.css(".tags li::text").getall(),
        )
        for link in response.css(".related a::attr(href)").getall():
            yield response.follow(link)
