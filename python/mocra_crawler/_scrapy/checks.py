"""Finds what a Scrapy spider needs and mocra lacks, before the first request."""

from __future__ import annotations

import inspect
import re
import sys
from pathlib import Path
from typing import Any

import scrapy
from scrapy import Spider
from scrapy.settings import BaseSettings

from ..errors import SpiderError
from .components import is_built_in, name_of, path_of
from .crawler import Engine

_PARALLEL = "MOCRA_PARALLEL_PIPELINES"
_NEWEST_TESTED = (2, 20)


def version_warnings() -> list[str]:
    if scrapy.version_info[:2] <= _NEWEST_TESTED:
        return []
    tested = ".".join(map(str, _NEWEST_TESTED))
    return [
        f"mocra is tested with Scrapy up to {tested}, and found {scrapy.__version__}: compare the items with"
        f" those of scrapy crawl, or install 'Scrapy=={tested}.*'"
    ]


def refuse_unsupported(settings: BaseSettings, pipelines: list[Any], workers: int) -> None:
    """Raises for what would make the crawl's result wrong."""
    handlers = {
        one for scheme, one in settings["DOWNLOAD_HANDLERS"].items() if one and scheme.startswith("http")
    }
    if own := sorted(path for path in map(path_of, handlers) if not path.startswith("scrapy.")):
        raise SpiderError(
            f"DOWNLOAD_HANDLERS has {', '.join(own)}, but mocra fetches every page itself: to run without"
            " it, add -s 'DOWNLOAD_HANDLERS={}', and --render always for a browser"
        )
    # A project that has such a pipeline has imported the module.
    media = getattr(sys.modules.get("scrapy.pipelines.media"), "MediaPipeline", ())
    if names := [name_of(one) for one in pipelines if isinstance(one, type) and issubclass(one, media)]:
        raise SpiderError(
            f"ITEM_PIPELINES has {', '.join(names)}, but a pipeline cannot download files in mocra: remove"
            " it, and request the files in a callback"
        )
    if pipelines and workers > 1 and not settings.getbool(_PARALLEL):
        raise SpiderError(
            f"each of the {workers} workers would have its own {', '.join(map(name_of, pipelines))}, which"
            f" would see only a part of the items: use one worker, or add -s {_PARALLEL}=1 if that is safe"
        )


def unserved_signals(spider: Spider, unserved: list[tuple[Any, str]]) -> list[str]:
    """Warnings about receivers that are never called. Raises if the spider relies on being idle."""
    warnings = []
    for receiver, signal in unserved:
        name = getattr(receiver, "__qualname__", repr(receiver))
        if signal == "spider_idle" and getattr(receiver, "__self__", None) is spider:
            raise SpiderError(
                f"{name} waits for the signal spider_idle, which mocra does not send: yield its requests"
                " from a callback"
            )
        warnings.append(f"{name} is never called, because mocra does not send the signal {signal}")
    return warnings


def code_warnings(spider: Spider, components: list[Any]) -> list[str]:
    """Warnings about the code of the spider and of the project's components."""
    classes = [base for one in (type(spider), *components) for base in getattr(one, "__mro__", ())]
    modules = {sys.modules.get(kind.__module__) for kind in classes if not is_built_in(kind)}
    warnings = []
    for file in sorted(filter(None, (getattr(module, "__file__", None) for module in modules))):
        text = Path(file).read_text(errors="replace") if file.endswith(".py") else ""
        used = set(re.findall(r"(?m)^[^#\n]*\bcrawler\.engine\.(\w+)", text)) - {"spider", *vars(Engine)}
        warnings += [
            f"{Path(file).name} uses crawler.engine.{name}, which mocra lacks" for name in sorted(used)
        ]
    has_start = inspect.getattr_static(spider, "start").__module__.partition(".")[0] != "scrapy"
    if hasattr(spider, "start_requests") and not hasattr(Spider, "start_requests") and not has_start:
        warnings.append("this version of Scrapy does not call start_requests: rename it to an async start")
    return warnings
