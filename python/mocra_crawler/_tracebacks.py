"""Describes an exception by the spider's own code."""

from __future__ import annotations

import os
import traceback

from .errors import SpiderError

_TRACEBACK_MAX = 16_000
_PACKAGE = os.path.dirname(__file__) + os.sep
_STANDARD_LIBRARY = os.path.dirname(os.__file__) + os.sep
_FRAMEWORKS = tuple(f"{os.sep}{name}{os.sep}" for name in ("scrapy", "twisted", "pydispatch"))


def _is_installed(path: str) -> bool:
    return "site-packages" in path or "dist-packages" in path


def _runs_spider(path: str) -> bool:
    """Whether a file is among those that call the spider."""
    if path.startswith((_PACKAGE, "<frozen ")):
        return True
    if _is_installed(path):
        return any(name in path.rpartition("-packages")[2] for name in _FRAMEWORKS)
    return path.startswith(_STANDARD_LIBRARY)


def is_project_file(path: str) -> bool:
    return not (_is_installed(path) or _runs_spider(path))


def explain(error: BaseException) -> str:
    """One line with the error and its place, and then the traceback from the spider's first frame on."""
    if isinstance(error, SpiderError):
        return str(error)
    details = traceback.TracebackException.from_exception(error)
    called = [frame for frame in details.stack if not _runs_spider(frame.filename)]
    where = ""
    if called:
        first = details.stack.index(called[0])
        details.stack[:] = [one for one in details.stack[first:] if not one.filename.startswith(_PACKAGE)]
        # An installed spider cannot be told from the libraries that it calls, except by its file.
        own = [frame for frame in called if not _is_installed(frame.filename)]
        place = (own or [frame for frame in called if frame.filename == called[0].filename])[-1]
        where = f" ({os.path.basename(place.filename)}:{place.lineno})"
    summary = " ".join(f"{type(error).__name__}: {error}".split())[:300]
    text = "".join(details.format()).rstrip()
    if len(text) > _TRACEBACK_MAX:
        text = f"{text[: _TRACEBACK_MAX // 2]}\n…\n{text[-_TRACEBACK_MAX // 2 :]}"
    return f"{summary}{where}\n{text}"
