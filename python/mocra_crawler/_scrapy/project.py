"""Reads a Scrapy project."""

from __future__ import annotations

import contextlib
import functools
import sys
from pathlib import Path

from scrapy import Spider
from scrapy.settings import Settings
from scrapy.utils.misc import load_object
from scrapy.utils.project import get_project_settings
from scrapy.utils.reactor import install_reactor

from .._description import module_name
from ..errors import SpiderError

_NAMES_SHOWN = 20


@functools.cache
def project_settings(folder: Path | None) -> Settings:
    """Imports the settings, and makes the project importable. `folder` is None outside a project."""
    # Before the project's code can import Twisted's default reactor.
    install_reactor("twisted.internet.asyncioreactor.AsyncioSelectorReactor")
    if folder is None:
        return Settings()
    # Scrapy does this only if SCRAPY_SETTINGS_MODULE is not set.
    sys.path.append(str(folder))
    with contextlib.chdir(folder):
        return get_project_settings()


def named_spider(folder: Path, name: str | None) -> type[Spider]:
    """The project's spider with this name, or its only one."""
    settings = project_settings(folder)
    loader = load_object(settings["SPIDER_LOADER_CLASS"]).from_settings(settings.frozencopy())
    names = sorted(loader.list())
    # A node's file has the name in mocra's form.
    matches = [name] if name in names else [one for one in names if name in (None, module_name(one))]
    if len(matches) == 1:
        kind: type[Spider] = loader.load(matches[0])
        return kind
    listing = ", ".join(names[:_NAMES_SHOWN] + ["…"] * (len(names) > _NAMES_SHOWN)) or "none"
    if name or not names:
        raise SpiderError(f"the Scrapy project {folder} has no spider {name or 'to run'}; it has {listing}")
    raise SpiderError(f"the Scrapy project {folder} has the spiders {listing}: choose one with --spider-name")
