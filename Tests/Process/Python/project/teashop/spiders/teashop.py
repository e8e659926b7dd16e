from decimal import Decimal

from scrapy.http import JsonRequest
from scrapy.linkextractors import LinkExtractor
from scrapy.spiders import CrawlSpider, Rule

from ..items import TeaLoader


class TeaShop(CrawlSpider):
    # It is named like the project's package.
    name = "teashop"
    allowed_domains = ["127.0.0.1"]
    rules = [
        Rule(LinkExtractor(allow="/list/|/logout")),
        Rule(LinkExtractor(allow="/tea/"), "tea", errback="failed"),
    ]

    def __init__(self, site, **arguments):
        super().__init__(**arguments)
        self.start_urls = [f"{site}/list/0"]

    def tea(self, response):
        Decimal(response.css(".price::text").get())
        loader = TeaLoader(response=response)
        loader.add_css("name", "h1::text")
        loader.add_css("price", ".price::text")
        loader.add_css("tags", "li::text")
        tea = loader.load_item()
        url = response.urljoin("/stock")
        yield JsonRequest(url, callback=self.stock, data={"name": tea["name"]}, cb_kwargs={"tea": tea})

    def stock(self, response, tea):
        tea["stock"] = response.json()["count"]
        yield tea

    def failed(self, failure):
        yield {"name": f"status {failure.value.response.status}"}
