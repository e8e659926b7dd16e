import asyncio
from decimal import Decimal

from scrapy.exceptions import DropItem
from scrapy.utils.defer import maybe_deferred_to_future
from twisted.internet.threads import deferToThread


class Tax:
    def __init__(self, rate):
        self.rate = rate

    @classmethod
    def from_crawler(cls, crawler):
        return cls(Decimal(crawler.settings["TAX"]))

    async def process_item(self, item, spider):
        await asyncio.sleep(0)
        if item.get("stock") == 0:
            raise DropItem("sold out")
        if "price" in item:
            item["price"] = await maybe_deferred_to_future(deferToThread(self.rate.__mul__, item["price"]))
        return item


class Archive:
    """Writes a file of its own, as many projects do."""

    def __init__(self):
        self.file = open("archive.txt", "w")

    def process_item(self, item, spider=None):
        self.file.write(f"{item['name']}\n")
        return item

    def close_spider(self, spider=None):
        self.file.close()
