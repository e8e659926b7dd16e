from pathlib import Path

from scrapy import Request, signals
from scrapy.exceptions import IgnoreRequest


class Token:
    def process_request(self, request, spider):
        if "/logout" in request.url:
            raise IgnoreRequest
        request.headers["X-Token"] = spider.name


class RetryBusy:
    def process_response(self, request, response, spider=None):
        if b"busy" in response.body:
            return request.replace(url=f"{request.url}?again", dont_filter=True)
        return response.replace(body=response.body.replace(b"Tee", b"Tea"))


class Source:
    async def process_spider_output(self, response, result, spider=None):
        with open("calls.txt", "a") as file:
            print(response.url, file=file)
        async for value in result:
            if not isinstance(value, Request):
                value["source"] = response.url.split("/", 3)[3]
            yield value

    def process_spider_exception(self, response, exception, spider=None):
        return [{"name": "unpriced"}] if isinstance(exception, ArithmeticError) else None


class Report:
    def __init__(self, crawler):
        self.stats = crawler.stats
        crawler.signals.connect(self.closed, signals.spider_closed)

    @classmethod
    def from_crawler(cls, crawler):
        return cls(crawler)

    def closed(self, reason):
        counts = [self.stats.get_value(f"item_{name}_count") for name in ("scraped", "dropped")]
        Path("report.txt").write_text(f"{reason} {counts}")
