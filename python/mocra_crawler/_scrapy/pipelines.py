"""Passes items through the item pipelines to mocra."""

from __future__ import annotations

import logging
from typing import Any

from itemadapter import is_item
from scrapy import Spider, signals
from scrapy.exceptions import DropItem
from scrapy.http import Response
from twisted.python.failure import Failure

from .._output import Output
from ..errors import CrawlWarning
from .components import method_of, methods_of, name_of, resolved
from .messages import item_text

_REPEAT = (
    "the pipeline has dropped items of pages that another worker may have processed without committing them;"
    " if it remembers items in a database or a file, the outputs may lack these"
)
_REPEAT_REMEDY = "compare the outputs with the pipeline's store, or clear the store and crawl with --fresh"
_NONE = "process_item has returned None, so later pipelines and the outputs do not get the item"
_NONE_REMEDY = "return the item, or raise DropItem"


class Pipelines:
    def __init__(self, pipelines: list[Any], spider: Spider, output: Output) -> None:
        self._pipelines, self._spider, self._output = pipelines, spider, output
        self._methods = [
            (name_of(one), method)
            for one in pipelines
            if (method := method_of(one, "process_item", 1, spider))
        ]
        #: Whether a page may have been with another worker. The protocol does not say which ones have.
        self.may_repeat = False
        self._crawler: Any = spider.crawler
        fields = self._crawler.settings.getdictorlist("FEED_EXPORT_FIELDS") or None
        self._exported = {name: name for name in fields} if isinstance(fields, list) else fields

    async def open(self) -> None:
        for method in methods_of(self._pipelines, "open_spider", 0, self._spider):
            await resolved(method())

    async def close(self) -> None:
        """Closes every pipeline, even after one has failed."""
        for method in methods_of(self._pipelines[::-1], "close_spider", 0, self._spider):
            try:
                await resolved(method())
            except Exception as error:
                self._output.fail(error)

    async def process(self, item: Any, response: Response | None) -> None:
        send, place = self._crawler.signals.send, {"response": response, "spider": self._spider}
        name = ""
        try:
            for name, method in self._methods:
                given, item = item, await resolved(method(item))
                if item is None and given is not None:
                    self._output.warn(CrawlWarning("spider_item_not_returned", _NONE, _NONE_REMEDY, name))
            if item is not None:
                if name and type(item) is not dict and not is_item(item):
                    raise TypeError(f"{name}.process_item gave a {type(item).__name__} instead of an item")
                self._output.add_item(item_text(item, self._exported, self._output.warn))
        except DropItem as reason:
            if self.may_repeat:
                self._output.warn(CrawlWarning("spider_items_dropped", _REPEAT, _REPEAT_REMEDY, name))
            if entry := self._crawler.logformatter.dropped(item, reason, response, self._spider):
                arguments = entry["args"] if isinstance(entry["args"], tuple) else (entry["args"],)
                logging.getLogger("scrapy.core.scraper").log(entry["level"], entry["msg"], *arguments)
            await send(signals.item_dropped, item=item, exception=reason, **place)
        except Exception as error:
            failure = Failure(error)  # type: ignore[no-untyped-call]
            await send(signals.item_error, item=item, failure=failure, **place)
            raise
        else:
            await send(signals.item_scraped, item=item, **place)
