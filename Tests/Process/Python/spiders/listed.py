from mocra_crawler import SitemapSpider


class Listed(SitemapSpider):
    """robots.txt, an index, a compressed sitemap, rules and a filter."""

    name = "listed"
    sitemap_rules = [("/product/", "product")]
    # Scrapy 2.20 also applies this to the sitemaps that robots.txt names.
    sitemap_follow = ["index", "products"]

    def __init__(self, site, **arguments):
        super().__init__(**arguments)
        self.sitemap_urls = [f"{site}/robots.txt"]

    def sitemap_filter(self, entries):
        return (entry for entry in entries if entry.get("lastmod", "9999") >= "2020")

    def product(self, response):
        yield {"name": response.css("h1::text").get()}
