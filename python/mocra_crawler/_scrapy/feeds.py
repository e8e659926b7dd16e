"""Translates `FEEDS` into mocra's outputs."""

from __future__ import annotations

import datetime
import os
import re
from typing import Any
from urllib.parse import unquote

from scrapy import Spider
from scrapy.settings import BaseSettings
from scrapy.utils.misc import load_object

from .._frames import Message
from .components import path_of

# mocra chooses a file's format by its name. Any other suffix gives JSON Lines.
_SUFFIXES = {".csv": "csv", ".json": "json", ".parquet": None, ".sqlite": None, ".warc": None, ".gz": None}
_REMOTE = r"(?!file:)\w+://"
_REMEDY = "name an output with -o, or add --spider-feeds if -o has replaced it"
_LINES = ("jsonlines", "jsonl", "jl")
# The options of a feed that are applied, or that `_spelling` checks.
_OPTIONS = {"format", "mode", "overwrite", "encoding", "indent", "store_empty"}


def _declared(settings: BaseSettings) -> dict[Any, dict[str, Any]]:
    declared: dict[Any, Any] = settings.getdict("FEEDS")
    if settings.get("FEED_URI"):
        declared = {settings["FEED_URI"]: {"format": settings.get("FEED_FORMAT") or "jsonlines"}} | declared
    return declared


def exported_feeds(settings: BaseSettings) -> list[Any]:
    """The feeds that only Scrapy's exporters write as the project expects: all but plain JSON files."""
    is_plain = not _setting_warnings(settings)

    def is_native(uri: str, options: dict[str, Any]) -> bool:
        kind = options.get("format")
        written = _SUFFIXES.get(os.path.splitext(uri)[1], "jsonlines")
        return uri in ("-", "stdout:") or (
            is_plain
            and (kind in _LINES and written in ("jsonlines", "json") or kind == written == "json")
            and kind not in settings.getdict("FEED_EXPORTERS")
            and _mode(options, settings) != "create"
            and not (re.match(_REMOTE, uri) or options.keys() - _OPTIONS or _spelling(options))
        )

    return [uri for uri, options in _declared(settings).items() if not is_native(str(uri), options)]


def _mode(options: dict[str, Any], settings: BaseSettings) -> str:
    if "overwrite" in options and not options.get("mode"):
        return "overwrite" if options["overwrite"] else "append"
    return str(options.get("mode") or settings.get("FEED_MODE") or "append")


def feeds_of(spider: Spider, settings: BaseSettings, exported: list[Any]) -> tuple[list[Message], list[str]]:
    """The protocol's `feeds`, and warnings about what nobody writes. The worker writes `exported`."""
    declared = {uri: options for uri, options in _declared(settings).items() if uri not in exported}
    if exported and not declared:
        return [{"path": os.devnull, "append": True}], []
    feeds, warnings = [], []
    for uri, options in declared.items():
        name = str(uri) if isinstance(uri, os.PathLike) else _expanded(uri, spider, settings)
        kind, is_output = options.get("format", ""), name in ("-", "stdout:")
        path = "-" if is_output else os.path.abspath(_local_path(name))
        written = _SUFFIXES.get(os.path.splitext(path)[1], "jsonlines")
        is_lines = kind in _LINES and written in ("jsonlines", "json")
        is_own = not path_of(settings.getwithbase("FEED_EXPORTERS").get(kind, "")).startswith("scrapy.")
        if re.match(_REMOTE, name):
            warnings.append(f"FEEDS: mocra does not write to {name.partition(':')[0]}: {_REMEDY}")
        elif is_own or not (is_lines or kind == written):
            warnings.append(f"FEEDS: mocra does not write {name} in the format {kind}: {_REMEDY}")
        else:
            appends = _mode(options, settings) != "overwrite" and not is_output
            feeds.append({"path": path, "append": appends, "array": kind == "json"})
            if appends and kind == "json" and os.path.isfile(path) and os.path.getsize(path):
                warnings.append(f"FEEDS: a new crawl appends to {name}, which breaks its JSON: set overwrite")
            if others := sorted(options.keys() - _OPTIONS) + _spelling(options):
                warnings.append(f"FEEDS: these options of {name} have no effect: {', '.join(others)}")
    return feeds, warnings + _setting_warnings(settings)


def _setting_warnings(settings: BaseSettings) -> list[str]:
    warnings = []
    if settings.getint("FEED_EXPORT_BATCH_ITEM_COUNT"):
        warnings.append("FEED_EXPORT_BATCH_ITEM_COUNT has no effect: use --rotate")
    indent = settings["FEED_EXPORT_INDENT"] not in (None, 0, "0", "None")
    defaults = {"encoding": settings["FEED_EXPORT_ENCODING"], "indent": indent}
    for option in _spelling(defaults):
        warnings.append(f"FEED_EXPORT_{option.upper()} has no effect: mocra writes UTF-8 without indentation")
    return warnings


def _spelling(options: dict[str, Any]) -> list[str]:
    """The options that ask for something else than UTF-8 without indentation."""
    is_utf8 = re.sub(r"[-_]", "", str(options.get("encoding") or "utf8")).lower() == "utf8"
    return ["encoding"] * (not is_utf8) + ["indent"] * bool(options.get("indent"))


def _local_path(name: str) -> str:
    return unquote(name.removeprefix("file://")) if name.startswith("file://") else name


def _expanded(uri: str, spider: Spider, settings: BaseSettings) -> str:
    """Fills in placeholders such as %(name)s and %(time)s."""
    if "%(" not in uri:
        return uri
    time = datetime.datetime.now(datetime.UTC).replace(microsecond=0).isoformat().replace(":", "-")
    values = {name: getattr(spider, name) for name in re.findall(r"%\((\w+)\)", uri) if hasattr(spider, name)}
    values |= {"time": time, "batch_time": time, "batch_id": 1}
    if function := settings.get("FEED_URI_PARAMS"):
        values = load_object(function)(values, spider) or values
    return uri % values
