"""Passes items through the item pipelines to mocra."""

from __future__ import annotations

import contextlib
import inspect
import logging
from typing import Any

from itemadapter import is_item
from scrapy import Spider, signals
from scrapy.exceptions import DropItem
from scrapy.http import Response
from twisted.python.failure import Failure

from .._output import Output
from ..errors import CrawlWarning
from .components import is_pending, method_of, methods_of, name_of, resolved
from .journal import FEEDS, Journal
from .messages import item_text

_REPEAT = (
    "the pipeline has dropped items of pages that another worker may have processed without committing them;"
    " if it remembers items in a database or a file, the outputs may lack these"
)
_REPEAT_REMEDY = "compare the outputs with the pipeline's store, or clear the store and crawl with --fresh"
_NONE = "process_item has returned None, so later pipelines and the outputs do not get the item"
_OTHER = "process_item has returned an object that is no item, so the outputs get the last item before it"
_NONE_REMEDY = "return the item, or raise DropItem"


class Pipelines:
    def __init__(self, pipelines: list[Any], spider: Spider, output: Output, journal: Journal | None) -> None:
        self._journal = journal
        #: Whether a pipeline is known to wait, so that several items should be in flight.
        self.is_async = any(
            inspect.iscoroutinefunction(getattr(one, "process_item", None)) for one in pipelines
        )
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

    async def replay(self, name: str, item: Any) -> None:
        """Passes an item of an earlier worker to one pipeline."""
        with contextlib.suppress(DropItem):
            await resolved(dict(self._methods)[name](item))
        self._output.progress()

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
        journal = self._journal
        if journal and journal.is_repeat:
            return
        inputs: dict[str, str | None] = {}
        text = None
        written = item
        try:
            for name, method in self._methods:
                if journal and name in journal.receivers:
                    inputs[name] = journal.encode(name, item)
                given = item
                if is_pending(result := method(item)):
                    self.is_async = True
                    result = await resolved(result)
                item = result
                if item is not written and is_item(item):
                    written = item
                if item is None and given is not None:
                    self._output.warn(CrawlWarning("spider_item_not_returned", _NONE, _NONE_REMEDY, name))
            if item is not None:
                if item is not written:
                    self._output.warn(CrawlWarning("spider_item_not_returned", _OTHER, _NONE_REMEDY, name))
                text = item_text(written, self._exported, self._output.warn)
                self._output.add_item(text)
                if journal and FEEDS in journal.receivers:
                    inputs[FEEDS] = journal.encode(FEEDS, written)
        except DropItem as reason:
            if self.may_repeat:
                self._output.warn(CrawlWarning("spider_items_dropped", _REPEAT, _REPEAT_REMEDY, name))
            if entry := self._crawler.logformatter.dropped(item, reason, response, self._spider):
                arguments = entry["args"] if isinstance(entry["args"], tuple) else (entry["args"],)
                logging.getLogger("scrapy.core.scraper").log(entry["level"], entry["msg"], *arguments)
            await send(signals.item_dropped, item=item, exception=reason, **place)
        except Exception as error:
            inputs.pop(name, None)
            failure = Failure(error)  # type: ignore[no-untyped-call]
            await send(signals.item_error, item=item, failure=failure, **place)
            raise
        else:
            await send(signals.item_scraped, item=item, **place)
        finally:
            self._output.progress()
            if journal:
                journal.add(inputs, text)
