"""Crawls from a script or a notebook. Every worker imports this module, so its functions import the rest."""

from __future__ import annotations

import contextlib
import json
import os
import sys
import threading
import warnings
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING, Any

from .errors import CrawlError
from .spider import Crawler, Spider

if TYPE_CHECKING:
    import socket

    from ._frames import Message
    from ._output import Output
    from ._session import Factory

# mocra's exit codes for an incomplete result.
_INCOMPLETE = {
    3: "some pages failed",
    4: "the crawl ended early, at a limit or after repeated errors",
    11: "the crawl was stopped",
}


def crawl(spider: type[Spider], /, *options: str, **arguments: Any) -> Generator[dict[str, Any], None, None]:
    """Runs a spider, and yields its items as they arrive. Closing the iterator ends the crawl.

    `options` are those of `mocra crawl`, such as "--delay", "250". The crawl is in memory unless they name
    a state directory. `arguments` go to the spider. Its callbacks run on a thread of this process.

    Raises `CrawlError` if the crawl fails, and warns if its result is incomplete.
    """
    import subprocess
    import tempfile

    from ._requests import paired
    from ._runner import SpiderRunner

    if not (isinstance(spider, type) and issubclass(spider, Spider)):
        raise TypeError(f"crawl takes a subclass of mocra_crawler.Spider, not {spider!r}")

    def create(hello: Message, output: Output) -> SpiderRunner:
        given = dict(paired(hello["arguments"])) | arguments
        # A notebook's code has no file to compare, so a recrawl must read every page again.
        digest = os.urandom(16).hex()
        return SpiderRunner(
            lambda: (spider.from_crawler(Crawler(hello["resumed"]), **given), digest, []), hello, output
        )

    has_state = any(option.partition("=")[0] in ("--state", "--resume") for option in options)
    paths = [os.environ.get("PYTHONPATH"), os.path.dirname(os.path.dirname(__file__))]
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(filter(None, paths))}
    with _listening(create) as address, tempfile.TemporaryFile() as log:
        command = [_binary(), "crawl", "--spider", address, "--python", sys.executable, "--quiet", "-o", "-"]
        command += [*options, *([] if has_state else ["--no-state"])]
        with subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, env=environment
        ) as process:
            try:
                yield from map(json.loads, process.stdout or ())
                process.wait()
            finally:
                process.kill()
        log.seek(0)
        _check(process.returncode, log.read())


def scrape(url: str, /, *options: str) -> str:
    """Returns the main content of one page as Markdown. `options` are those of `mocra scrape`.

    Raises `CrawlError` if the page fails or has no content, and warns if it is incomplete.
    """
    import subprocess

    command = [_binary(), "scrape", *options, "--", url]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True)
    _check(done.returncode, done.stderr)
    return done.stdout.decode(errors="replace")


def _binary() -> str:
    import shutil

    from ._launcher import BUNDLED

    if path := BUNDLED if os.path.exists(BUNDLED) else shutil.which("mocra"):
        return path
    raise CrawlError("mocra is not in PATH: install the Linux wheel of mocra-crawler, or mocra itself")


def _check(code: int, log: bytes) -> None:
    text = log.decode(errors="replace").strip()
    if code != 0 and code not in _INCOMPLETE:
        raise CrawlError(text or f"mocra ended with code {code}", code)
    if message := "\n".join(filter(None, [_INCOMPLETE.get(code), text])):
        warnings.warn(message, RuntimeWarning, stacklevel=3)


@contextlib.contextmanager
def _listening(factory: Factory) -> Iterator[str]:
    """Yields the path of a socket. A worker that gets it as its spider hands its connection over."""
    import socket
    import tempfile

    def accept(listener: socket.socket) -> None:
        # The shutdown below ends the loop.
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=_serve, args=(listener.accept()[0], factory), daemon=True).start()

    # Only this user can enter the directory.
    with tempfile.TemporaryDirectory(prefix="mocra-") as folder, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path := os.path.join(folder, "spider"))
        listener.listen()
        thread = threading.Thread(target=accept, args=(listener,), daemon=True)
        thread.start()
        try:
            yield path
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            thread.join()


def _serve(worker: socket.socket, factory: Factory) -> None:
    import socket

    from ._frames import Channel, Disconnected
    from ._session import serve

    with worker, contextlib.ExitStack() as stack, contextlib.suppress(Disconnected):
        descriptors = socket.recv_fds(worker, 1, 2)[1]
        for descriptor in descriptors:
            stack.callback(os.close, descriptor)
        hello = Channel(worker.fileno(), worker.fileno()).receive()
        serve(Channel(*descriptors), hello, factory)
