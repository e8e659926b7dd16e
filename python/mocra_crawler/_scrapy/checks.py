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
from .engine import Engine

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
    if pipelines and workers > 1 and not settings.getbool(_PARALLEL):
        raise SpiderError(
            f"each of the {workers} workers would have its own {', '.join(map(name_of, pipelines))}, which"
            f" would see only a part of the items: use one worker, or add -s {_PARALLEL}=1 if that is safe"
        )


def project_warnings(path: Path, project: Path | None) -> list[str]:
    nearby = (folder / "settings.py" for folder in path.parents[:2] if project is None)
    return [
        f"{file} is not used, because there is no scrapy.cfg: name it in SCRAPY_SETTINGS_MODULE"
        for file in nearby
        if file.is_file()
    ]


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
