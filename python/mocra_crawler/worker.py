"""The process that mocra starts for a spider: python -m mocra_crawler.worker."""

from __future__ import annotations

import hashlib
import logging
import os
import sys
from pathlib import Path

from ._description import settings_of
from ._frames import Channel, Disconnected, Message
from ._loader import load
from ._requests import paired
from ._session import serve
from .spider import Crawler, Spider

INCOMING, OUTGOING = 3, 4


def _create(hello: Message) -> tuple[Spider, str, list[str]]:
    logging.basicConfig(level=logging.INFO, format="%(name)s: %(levelname)s: %(message)s")
    kind, digest, warnings = load(Path(hello["spider"]), hello.get("name"))
    spider = kind.from_crawler(Crawler(hello["resumed"]), **dict(paired(hello["arguments"])))
    logging.getLogger().setLevel(settings_of(spider).get("LOG_LEVEL", logging.INFO))
    return spider, hashlib.sha256(repr([digest, hello["arguments"]]).encode()).hexdigest(), warnings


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
    # Standard input must stay open, because it ends this process with mocra. The spider reads an empty one.
    os.dup(0)
    with open(os.devnull) as empty:
        os.dup2(empty.fileno(), 0)
    channel = Channel(INCOMING, OUTGOING)
    try:
        hello = channel.receive()
    except Disconnected:
        return
    if Path(hello["spider"]).is_socket():
        _hand_over(hello)
    else:
        serve(channel, hello, _create)


if __name__ == "__main__":
    main()
