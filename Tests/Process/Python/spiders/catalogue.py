from dataclasses import dataclass

from mocra_crawler import Request, Spider


@dataclass
class Product:
    name: str
    source: str
    price: float = 0


class Catalogue(Spider):
    """Pages of a list, each of which passes half an item to a detail page."""

    name = "catalogue"
    allowed_domains = ["127.0.0.1"]

    async def start(self):
        yield Request(f"{self.site}/list/1")

    def parse(self, response):
        for link in response.css(".product a"):
            product = Product(link.css("::text").get(), response.url)
            yield response.follow(link, self.product, cb_kwargs={"product": product})
        yield from response.follow_all(css="a.more")

    def product(self, response, product):
        product.price = float(response.xpath("//*[@class='price']/text()").re_first(r"[\d.]+"))
        yield product
