"""Protects the files that a pipeline has written before its worker was restarted."""

from __future__ import annotations

import itertools
import os
import sys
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
            warn(CrawlWarning("spider_file_kept", cause, "join the parts, or open the file for appending"))

    sys.addaudithook(inspect)
