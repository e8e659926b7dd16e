"""Protects the files that a component writes from a kill or a restart of its worker."""

from __future__ import annotations

import builtins
import io
import itertools
import os
import sys
import weakref
from collections.abc import Callable
from typing import Any

from ..errors import CrawlWarning


def keep_overwritten_files(warn: Callable[[CrawlWarning], None]) -> None:
    """From now on, renames a file before this process first truncates it.

    A pipeline that opens its file with mode "w" would otherwise erase the items of pages that are done.
    """
    opened: set[str] = set()

    def inspect(event: str, arguments: tuple[Any, ...]) -> None:
        if event != "open" or isinstance(arguments[0], int) or not arguments[2] & os.O_TRUNC:
            return
        path = os.path.realpath(os.fsdecode(arguments[0]))
        if path in opened:
            return
        opened.add(path)
        if os.path.isfile(path) and os.path.getsize(path):
            names = (f"{path}.{number}" for number in itertools.count(1))
            os.rename(path, kept := next(name for name in names if not os.path.lexists(name)))
            cause = f"a restarted worker would have overwritten files, which were renamed, as to {kept}"
            warn(
                CrawlWarning(
                    "spider_file_kept", cause, "join the parts unless the items were replayed, or append"
                )
            )

    sys.addaudithook(inspect)


class OpenFiles:
    """Flushes the project's files, since a kill would lose the buffered items of pages that are done.

    It replaces `open`, because a file may be out of reach of a pipeline's attributes, as in a `csv.writer`.
    """

    def __init__(self) -> None:
        self._open = io.open
        self._files: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()

    def install(self) -> None:
        builtins.open = io.open = self

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        file = self._open(*arguments, **options)
        if file.writable():
            self._files[id(file)] = file
        return file

    def flush(self, components: list[Any]) -> None:
        """Flushes every file, and then raises the first error."""
        # Attributes come first: they may wrap a file in another buffer, as gzip does.
        owners = (owner for one in components for owner in (one, type(one)))
        values = [value for owner in owners for value in list(getattr(owner, "__dict__", {}).values())]
        errors = []
        for file in values + [reference() for reference in self._files.valuerefs()]:
            try:
                if isinstance(file, io.IOBase) and file.writable():
                    file.flush()
            except ValueError:
                pass  # The file is closed or detached.
            except OSError as error:
                errors.append(error)
        if errors:
            raise errors[0]
