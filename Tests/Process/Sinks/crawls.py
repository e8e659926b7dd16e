"""A site whose pace a test controls, and crawls of it."""

import contextlib
import html
import os
import subprocess
import tempfile
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from serving import Reply, Request
from Sinks.adapter import Item, Lab, wait_until

FAST = ("--allow-private", "--delay", "0", "--robots", "ignore", "--disk-reserve", "0", "--loops", "1")
# Text that must stay text. The site sends U+FFFD as an invalid byte.
TITLES = [
    "plain",
    "'); DROP TABLE items; -- \\' \" ` ? %s %n {run}",
    "😀 é 漢字",
    "+/# $SYS *1\\r\\nFLUSHALL",
    "bad \ufffd byte",
]


class Chain:
    """Page N links to page N + 1. Only the first `allowed` pages respond."""

    def __init__(self, lab: Lab, pages: int, allowed: int | None = None) -> None:
        self.pages, self.allowed = pages, pages if allowed is None else allowed
        self.paragraphs: dict[int, str] = {}
        self.requested = -1
        self.changed = threading.Condition()
        self.port = lab.serve(self.respond).port
        lab.callback(self.allow, pages)

    def respond(self, request: Request) -> Reply:
        page = int(request.path[1:])
        with self.changed:
            self.requested = max(self.requested, page)
            self.changed.notify_all()
            self.changed.wait_for(lambda: page < self.allowed)
        title = html.escape(self.title(page))
        link = f'<a href="/{page + 1}">next</a>' if page + 1 < self.pages else ""
        text = f"<title>{title}</title><h1>{title}</h1><p>{self.paragraphs.get(page, '')}</p>{link}"
        return Reply(text.encode().replace("\ufffd".encode(), b"\xff"))

    def url(self, page: int = 0) -> str:
        return f"http://127.0.0.1:{self.port}/{page}"

    def title(self, page: int) -> str:
        return f"{page} {TITLES[page % len(TITLES)]}"

    def allow(self, more: int) -> None:
        with self.changed:
            self.allowed += more
            self.changed.notify_all()

    def check(self, items: list[Item], once: bool = True, without: Sequence[int] = ()) -> None:
        """Asserts that each page has one item. Unless `once`, repeats with the same id are ignored."""
        found = [(item["url"], item["title"]) for item in items]
        if not once:
            found = [pair for _, pair in set(zip((item["_mocra_id"] for item in items), found, strict=True))]
        wanted = [(self.url(page), self.title(page)) for page in range(self.pages) if page not in without]
        difference = sorted(set(found) ^ set(wanted))[:5]
        assert sorted(found) == sorted(wanted), f"{len(found)} items for {len(wanted)} pages: {difference}"


class Crawl:
    """A `mocra crawl`, which is started at once."""

    def __init__(
        self,
        lab: Lab,
        site: Chain,
        *flags: Any,
        environment: dict[str, str] | None = None,
        prefix: Sequence[str] = (),
    ) -> None:
        self.lab, self.site, self.environment, self.prefix = lab, site, environment or {}, prefix
        self.directory = Path(tempfile.mkdtemp(prefix="crawl-", dir=lab.directory))
        self.state = self.directory / "state"
        state = () if "--no-state" in flags else ("--state", self.state)
        self._start(lab.directory, site.url(), *FAST, *state, *flags)
        lab.callback(self.kill)

    def _start(self, directory: Path, *arguments: Any) -> None:
        with open(self.directory / "log", "wb") as log:
            self.process = subprocess.Popen(
                [*self.prefix, self.lab.binary, "crawl", *map(str, arguments)],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=directory,
                env=os.environ | self.environment,
            )

    def resume(self) -> None:
        """Resumes from another working directory."""
        self._start(self.directory, "--resume", self.state)

    @property
    def log(self) -> str:
        """The output of the last start."""
        return (self.directory / "log").read_text(errors="replace")

    def advance(self, pages: int) -> None:
        """Lets more pages respond, and waits for the request after them."""
        self.site.allow(pages)
        self._wait("a request", lambda: self.site.requested >= self.site.allowed)

    def wait_for(self, text: str) -> None:
        self._wait(repr(text), lambda: text in self.log)

    def _wait(self, what: str, condition: Any) -> None:
        with contextlib.suppress(AssertionError):
            wait_until(what, lambda: condition() or self.process.poll() is not None, interval=0.01)
        assert condition(), f"waited in vain for {what}:\n{self.log}"

    def finish(self, code: int = 0) -> str:
        """Lets every page respond, waits for the exit code, and returns the log."""
        self.site.allow(self.site.pages)
        return self.wait_exit(code)

    def wait_exit(self, code: int) -> str:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(180)
        assert self.process.returncode == code, f"exit code {self.process.returncode}:\n{self.log}"
        return self.log

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
