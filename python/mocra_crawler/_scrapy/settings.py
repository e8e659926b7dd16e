"""Translates the settings that a project or its spider sets. Scrapy's defaults never replace mocra's."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from scrapy import Spider
from scrapy.settings import SETTINGS_PRIORITIES, BaseSettings, Settings

from .._settings import KEYS, OTHERS, Keys, attribute_settings, is_on
from .components import disabled, path_of

_COMMAND_LINE = SETTINGS_PRIORITIES["cmdline"]
# Scrapy's own middleware applies DEPTH_LIMIT, since a middleware's retry is one level deeper for mocra.
SCRAPY_KEYS: Keys = {name: entry for name, entry in KEYS.items() if name != "DEPTH_LIMIT"} | {
    "URLLENGTH_LIMIT": ("frontier.max_url_length", lambda size: min(int(size) or 1 << 16, 1 << 16))
}
# Turning one of Scrapy's classes off means the same as this setting.
_SWITCHES: dict[str, dict[str, Any]] = {
    "CookiesMiddleware": {"COOKIES_ENABLED": False},
    "DefaultHeadersMiddleware": {"DEFAULT_REQUEST_HEADERS": {}},
    "MetaRefreshMiddleware": {"METAREFRESH_ENABLED": False},
    "RedirectMiddleware": {"REDIRECT_ENABLED": False},
    "RetryMiddleware": {"RETRY_ENABLED": False},
}
# Prefixes of the settings of those parts of Scrapy that mocra replaces.
_REPLACED = (
    "ASYNCIO_EVENT_LOOP",
    "AUTOTHROTTLE_",
    "COMPRESSION_",
    "CONCURRENT_REQUESTS",
    "COOKIES_DEBUG",
    "DNS",
    "DOWNLOAD",
    "DUPEFILTER_",
    "HTTPCACHE_ENABLED",
    "HTTPPROXY_",
    "ITEM_PROCESSOR",
    "JOBDIR",
    "MEMUSAGE_LIMIT",
    "METAREFRESH_",
    "REDIRECT_",
    "RETRY_",
    "ROBOTSTXT_",
    "SCHEDULER",
)
# Settings with such a prefix that are applied or checked elsewhere. mocra's delay always adapts.
_HANDLED = {
    *SCRAPY_KEYS,
    *OTHERS,
    "AUTOTHROTTLE_ENABLED",
    "DOWNLOADER_MIDDLEWARES",
    "DOWNLOAD_HANDLERS",
    "DOWNLOAD_WARNSIZE",
    "REDIRECT_HTTP_CODES",
    "RETRY_EXCEPTIONS",
    "RETRY_HTTP_CODES",
}
# Settings that some versions of Scrapy do not list among their defaults.
_WITHOUT_DEFAULT = {"CONCURRENT_REQUESTS_PER_IP": 0, "DUPEFILTER_DEBUG": False}


def own_settings(spider: Spider, settings: BaseSettings) -> dict[str, Any]:
    own = {name: settings[name] for name in settings if settings.getpriority(name)}
    overrides = {name: value for name, value in own.items() if settings.getpriority(name) == _COMMAND_LINE}
    own |= attribute_settings(spider) | overrides
    for name in sorted(disabled(settings, "DOWNLOADER_MIDDLEWARES") & _SWITCHES.keys()):
        own |= _SWITCHES[name]
    if is_on(own.get("CONCURRENT_REQUESTS")) and "CONCURRENT_REQUESTS_PER_DOMAIN" in own:
        limits = map(settings.getint, ("CONCURRENT_REQUESTS", "CONCURRENT_REQUESTS_PER_DOMAIN"))
        own["CONCURRENT_REQUESTS_PER_DOMAIN"] = min(limits)
    return {str(name): value for name, value in own.items() if value is not None}


def filters_duplicates(settings: Mapping[Any, Any]) -> bool:
    return not path_of(settings.get("DUPEFILTER_CLASS", "")).endswith(".BaseDupeFilter")


def ignored_settings(own: dict[str, Any]) -> list[str]:
    """Scrapy's settings that have no effect, unless their value is its default."""
    defaults = Settings()
    handled = _HANDLED if filters_duplicates(own) else {*_HANDLED, "DUPEFILTER_CLASS"}
    names = (name for name in own if name.startswith(_REPLACED) and name not in handled)
    known = (name for name in names if name in defaults or name in _WITHOUT_DEFAULT)
    ignored = [name for name in known if own[name] != defaults.get(name, _WITHOUT_DEFAULT.get(name))]
    # Scrapy's default is on, so a project that asks for it has the default value.
    if is_on(own.get("RANDOMIZE_DOWNLOAD_DELAY", False)):
        ignored.append("RANDOMIZE_DOWNLOAD_DELAY")
    return sorted(ignored)
