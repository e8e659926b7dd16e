"""Exceptions, and what an errback receives."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .request import Request
    from .response import Response


class CloseSpider(Exception):
    """Raise it in a callback to stop the crawl. The page's output so far is kept."""

    def __init__(self, reason: str = "cancelled") -> None:
        super().__init__(reason)
        self.reason = reason


class CrawlError(Exception):
    """`crawl` or `scrape` has failed."""

    def __init__(self, message: str, exit_code: int | None = None) -> None:
        super().__init__(message)
        self.exit_code = exit_code


class SpiderError(Exception):
    """A spider cannot be run. The message is complete without a traceback."""


class HttpError(Exception):
    """A response has a status that the callback does not handle."""

    def __init__(self, response: Response) -> None:
        super().__init__(f"the server returned status {response.status}")
        self.response = response


class DownloadFailedError(Exception):
    """A request got no usable response. `kind` is mocra's name for the error, such as "tls"."""

    def __init__(self, message: str, kind: str = "") -> None:
        super().__init__(message)
        self.kind = kind


class CannotResolveHostError(DownloadFailedError):
    """The host name has no address."""


class DownloadConnectionRefusedError(DownloadFailedError):
    """No connection could be made."""


class DownloadTimeoutError(DownloadFailedError):
    """The server was too slow."""


def download_error(kind: str, message: str) -> DownloadFailedError:
    if kind.startswith("timeout_") or kind == "slow":
        return DownloadTimeoutError(message, kind)
    classes = {"dns": CannotResolveHostError, "connect": DownloadConnectionRefusedError}
    return classes.get(kind, DownloadFailedError)(message, kind)


@dataclass
class Failure:
    """The argument of an errback."""

    value: Exception
    request: Request

    @property
    def type(self) -> object:
        return self.value.__class__

    def check(self, *classes: ExceptionClass) -> ExceptionClass | None:
        """Returns the first of `classes` that the error is an instance of."""
        return next((one for one in classes if isinstance(self.value, one)), None)

    def getErrorMessage(self) -> str:
        return str(self.value)


ExceptionClass = type[BaseException]


@dataclass(frozen=True)
class CrawlWarning:
    """Yield it to report in the crawl's summary that data was left out.

    The summary adds up the warnings that have the same `code` and `subject`.
    """

    code: str
    cause: str
    remedy: str
    subject: str = ""
