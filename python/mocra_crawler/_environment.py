"""Names the environment variables that a spider reads, and that mocra has withheld."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

from ._frames import Message
from ._tracebacks import is_project_file
from .errors import CrawlWarning

_MAPPING_MODULES = ("os", "collections.abc", __name__)
_LOADERS = ("pydantic", "dynaconf", "environ")


def watch_environment(hello: Message, warn: Callable[[CrawlWarning], None]) -> None:
    """From now on, warns once about each such variable."""
    withheld = set(hello.get("withheld", ()))
    if not withheld:
        return
    withheld.add("")

    def report(name: str) -> None:
        withheld.discard(name)
        what = f"the environment variable {name}" if name else "the whole environment, most of"
        cause = f"the spider reads {what}{',' if name else ''} which mocra withholds"
        remedy = f"pass it with --spider-env {name or 'NAME'}, or all with --spider-env-all"
        remedy = "list it under env in the module" if hello.get("node") else remedy
        # At once, because the spider may fail to start without it.
        print(f"mocra: warning: {cause}: {remedy}", file=sys.stderr)
        warn(CrawlWarning("spider_env_withheld", cause, remedy, name))

    base: Any = type(os.environ)

    class Watched(base):  # type: ignore[misc]
        def __getitem__(self, name: str) -> Any:
            if name and name in withheld and os.fsencode(name) not in os.environb and _is_for_project():
                report(name)
            return super().__getitem__(name)

        def __iter__(self) -> Any:
            # Many libraries search the environment, but few take a project's settings from it.
            if "" in withheld and (reader := next(_callers(), None)):
                is_loader = reader.f_globals.get("__name__", "").startswith(_LOADERS)
                if is_loader or is_project_file(reader.f_code.co_filename):
                    report("")
            return super().__iter__()

    os.environ.__class__ = Watched


def _callers() -> Iterator[FrameType]:
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        if frame.f_globals.get("__name__") not in _MAPPING_MODULES:
            yield frame
        frame = frame.f_back


def _is_for_project() -> bool:
    """Whether the project's code has led to the read, other than by importing a library."""
    for frame in _callers():
        if is_project_file(frame.f_code.co_filename):
            return True
        if frame.f_code.co_name == "<module>":
            break
    return False
