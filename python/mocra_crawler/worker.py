"""The process that mocra starts for a spider: python -m mocra_crawler.worker."""

from __future__ import annotations

import hashlib
import logging
import os
import sys
from pathlib import Path

from ._environment import watch_environment
from ._frames import Channel, Disconnected, Message
from ._loader import is_scrapy, load
from ._output import Output
from ._requests import paired
from ._runner import SpiderRunner
from ._session import Runner, serve
from .spider import Crawler, Spider

INCOMING, OUTGOING = 3, 4


def _create(hello: Message, output: Output) -> Runner:
    path, name = Path(hello["spider"]), hello.get("name")
    logging.basicConfig(level=logging.INFO, format="%(name)s: %(levelname)s: %(message)s")
    watch_environment(hello, output.warn)
    first = [load(path, name)]
    if is_scrapy(first[0][0]):
        from ._scrapy.runner import ScrapyRunner

        return ScrapyRunner(first[0][0], first[0][1], hello, output)

    def create() -> tuple[Spider, str, list[str]]:
        # Loading the file again also renews the attributes of the class.
        kind, digest, warnings = first.pop() if first else load(path, name)
        spider = kind.from_crawler(Crawler(hello["resumed"]), **dict(paired(hello["arguments"])))
        given = [digest, hello["arguments"], *filter(None, [hello.get("settings")])]
        return spider, hashlib.sha256(repr(given).encode()).hexdigest(), warnings

    runner = SpiderRunner(create, hello, output)
    logging.getLogger().setLevel(runner.settings.get("LOG_LEVEL", logging.INFO))
    return runner


def _skip_breakpoint(*args: object, **options: object) -> None:
    print("breakpoint() is skipped in a crawl: debug the callback with mocra parse --spider", file=sys.stderr)


def _hand_over(hello: Message) -> None:
    """Passes the connection to the process that has called `crawl`, and lives as long as that uses it."""
    import socket

    with socket.socket(socket.AF_UNIX) as caller:
        caller.connect(hello["spider"])
        socket.send_fds(caller, [b"\0"], [INCOMING, OUTGOING])
        Channel(caller.fileno(), caller.fileno()).send(hello)
        caller.recv(1)


def main() -> None:
    try:
        os.set_inheritable(INCOMING, False)
        os.set_inheritable(OUTGOING, False)
    except OSError:
        sys.exit("mocra starts this program: run mocra crawl --spider FILE")
    channel = Channel(INCOMING, OUTGOING)
    try:
        hello = channel.receive()
    except Disconnected:
        return
    if hello.get("trial"):
        # Only the terminal's foreground group, which is mocra's, may read from it.
        os.setpgid(0, os.getpgid(os.getppid()))
    else:
        # Standard input stays open, because it ends this process with mocra. The spider gets an empty one.
        os.dup(0)
        with open(os.devnull) as empty:
            os.dup2(empty.fileno(), 0)
        sys.breakpointhook = _skip_breakpoint
    if Path(hello["spider"]).is_socket():
        _hand_over(hello)
    else:
        serve(channel, hello, _create)


if __name__ == "__main__":
    main()
