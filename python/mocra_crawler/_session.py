"""Answers mocra's calls with one spider."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator
from typing import Any, Protocol

from ._frames import REVISION, VERSION, Channel, Disconnected, Halt, Message
from ._output import Output
from ._tracebacks import explain
from .errors import CrawlWarning, SpiderError

_SEEDS_COUNT = 1000
# Seeds that come slowly are passed on after this many seconds.
_SEEDS_SECONDS = 0.5
_OLDER_MOCRA = (
    "mocra is older than mocra-crawler, so an exception drops its page's output, and no callback gets a"
    " redirect: upgrade mocra"
)


class Runner(Protocol):
    """Calls a spider of this library or of Scrapy, and adds what it yields to an `Output`."""

    #: Whether `start` can have a second attempt, on a spider that does not remember the first.
    retries_start: bool
    #: Whether the spider wants an `idle` call after its seeds.
    awaits_idle: bool

    def describe(self) -> Message: ...

    def start(self) -> Iterator[None]:
        """Begins with the first seed, and pauses after each."""

    def request(self, url: str, callback: str | None, keywords: dict[str, Any], meta: dict[str, Any]) -> None:
        """Adds this request as if the spider had yielded it."""

    def page(self, message: Message) -> Message | None:
        """Handles any other call, such as a `response`. Returns further fields for the answer."""

    def finish_call(self) -> None:
        """Adds the warnings about the call."""

    def close(self, reason: str) -> None: ...


# Loads the spider that a `hello` names.
Factory = Callable[[Message, Output], Runner]


def serve(channel: Channel, hello: Message, factory: Factory) -> None:
    """Returns when mocra has closed the spider or has gone, or if the spider cannot be loaded."""
    output = Output(channel, reports_progress=hello.get("revision", 0) >= 2 and "run" in hello)
    try:
        try:
            if hello.get("version") != VERSION:
                raise SpiderError(
                    "mocra and mocra-crawler speak different protocols: install matching versions"
                )
            runner = factory(hello, output)
            description = runner.describe()
        except Halt as reason:
            return channel.send({"type": "halt", "message": str(reason)})
        except (Exception, SystemExit) as error:
            return channel.send({"type": "error", "message": explain(error)})
        if hello.get("revision", 0) < 1:
            description["warnings"].append(_OLDER_MOCRA)
        channel.send(description | {"type": "describe", "version": VERSION, "revision": REVISION})
        Session(channel, runner, output).run()
    except Disconnected:
        pass


class Session:
    def __init__(self, channel: Channel, runner: Runner, output: Output) -> None:
        self._channel, self._runner, self._output = channel, runner, output
        self._seeds: Iterator[None] | None = None
        self._position = 0
        # An error reply ends the seeds, so it waits for the last of them.
        self._seed_failure: str | None = None

    def run(self) -> None:
        output = self._output
        while (message := self._channel.receive())["type"] != "close":
            output.call, fields = message["id"], {}
            try:
                if message["type"] == "start":
                    fields = self._start(message["first"])
                elif message["type"] == "request":
                    keywords, meta = _json_object(message, "cb_kwargs"), _json_object(message, "meta")
                    self._runner.request(message["url"], message.get("callback"), keywords, meta)
                else:
                    fields = self._runner.page(message) or {}
            except (Exception, SystemExit) as error:
                output.fail(error)
            self._runner.finish_call()
            output.finish(fields)
        output.call = None
        try:
            self._runner.close(output.stop_reason or message["reason"])
        except (Exception, SystemExit) as error:
            output.fail(error)
        if output.failure is not None:
            self._channel.send({"type": "error", "message": output.failure})

    def _start(self, is_first: bool) -> Message:
        output = self._output
        if is_first and self._seed_failure is not None and not self._runner.retries_start:
            output.failure = self._seed_failure
            return {}
        if is_first or self._seeds is None:
            self._seeds, self._position, self._seed_failure = self._runner.start(), 0, None
        deadline, has_more = time.monotonic() + _SEEDS_SECONDS, False
        try:
            for count, _ in enumerate(self._seeds, 1):
                if count >= _SEEDS_COUNT or time.monotonic() > deadline:
                    has_more = True
                    break
        except (Exception, SystemExit) as error:
            output.fail(error)
        self._position += output.request_count
        self._seed_failure = self._seed_failure or output.failure
        output.failure = None if has_more else self._seed_failure
        if not has_more and self._runner.awaits_idle:
            return {"position": self._position, "more": False, "idle": True}
        if not has_more and self._position == 0 and output.failure is None:
            output.warn(CrawlWarning("spider_no_seeds", "it has no start request", "set start_urls"))
        return {"position": self._position, "more": has_more}


def _json_object(message: Message, name: str) -> dict[str, Any]:
    try:
        value = json.loads(message.get(name) or "{}")
    except ValueError:
        value = None
    if not isinstance(value, dict):
        raise SpiderError(f"--{name.replace('_', '-')}: accepted: a JSON object")
    return value
