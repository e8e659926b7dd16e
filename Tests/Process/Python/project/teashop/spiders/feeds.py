from scrapy.spiders import CSVFeedSpider, SitemapSpider, XMLFeedSpider


class Xml(XMLFeedSpider):
    name = "xml"
    itertag = "tea"

    def __init__(self, site):
        super().__init__(start_urls=[f"{site}/teas.xml"])

    def parse_node(self, response, node):
        return {"name": node.xpath("@name").get()}


class Csv(CSVFeedSpider):
    name = "csv"

    def __init__(self, site):
        super().__init__(start_urls=[f"{site}/teas.csv"])

    def parse_row(self, response, row):
        return row


class Map(SitemapSpider):
    name = "Site.Map"
    sitemap_rules = [("/tea/", "tea")]

    def __init__(self, site):
        super().__init__(sitemap_urls=[f"{site}/sitemap.xml.gz"])

    def tea(self, response):
        yield {"name": response.css("h1::text").get(), "depth": response.meta["depth"]}
