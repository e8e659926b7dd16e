"""What mocra needs to know about a spider before it runs."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any
from urllib.parse import urlsplit

from ._frames import VERSION, Message
from .errors import SpiderError
from .headers import Headers
from .spider import Spider, listed

_ORIGINS_MAX = 10_000
# The largest response that mocra accepts. It stands in for Scrapy's 0, which means no limit.
_BODY_MAX = 1 << 30


def _is_on(value: object) -> bool:
    return str(value).lower() not in ("false", "0", "none", "")


# Scrapy's settings, with mocra's key and its value. None leaves the key alone.
_KEYS: dict[str, tuple[str, Callable[[Any], object]]] = {
    "CLOSESPIDER_PAGECOUNT": ("frontier.max_pages", lambda count: int(count) or None),
    "CONCURRENT_REQUESTS_PER_DOMAIN": ("politeness.per_host_concurrency", int),
    "DEPTH_LIMIT": ("frontier.max_depth", lambda depth: int(depth) or None),
    "DOWNLOAD_DELAY": ("politeness.delay_ms", lambda seconds: round(float(seconds) * 1000)),
    "DOWNLOAD_MAXSIZE": ("download_config.max_response_size", lambda n: min(int(n) or _BODY_MAX, _BODY_MAX)),
    "DOWNLOAD_TIMEOUT": ("download_config.timeout", lambda seconds: max(1, round(float(seconds)))),
    "REDIRECT_MAX_TIMES": ("download_config.max_redirects", int),
    "RETRY_TIMES": ("crawler.request_max_retries", int),
    "RETRY_ENABLED": ("crawler.request_max_retries", lambda on: None if _is_on(on) else 0),
    "ROBOTSTXT_OBEY": ("politeness.robots", lambda on: "obey" if _is_on(on) else "ignore"),
    "USER_AGENT": ("download_config.user_agent", str),
}
_OTHERS = {
    "COOKIES_ENABLED",
    "DEFAULT_REQUEST_HEADERS",
    "HTTPERROR_ALLOWED_CODES",
    "HTTPERROR_ALLOW_ALL",
    "LOG_LEVEL",
}
# Without these, a crawl would give other results than its author expects.
_COMPONENTS = {
    "ADDONS",
    "DOWNLOADER_MIDDLEWARES",
    "DOWNLOAD_HANDLERS",
    "EXTENSIONS",
    "ITEM_PIPELINES",
    "SPIDER_MIDDLEWARES",
}


def settings_of(spider: Spider) -> dict[str, Any]:
    attributes = {name.upper(): getattr(spider, name, None) for name in ("download_delay", "user_agent")}
    settings = attributes | dict(spider.custom_settings or {})
    return {name: value for name, value in settings.items() if value is not None}


def handles_status(spider: Spider, meta: dict[str, Any], status: int) -> bool:
    """Whether a response goes to the callback."""
    if 200 <= status < 300 or meta.get("handle_httpstatus_all"):
        return True
    if "handle_httpstatus_list" in meta:
        return status in meta["handle_httpstatus_list"]
    settings = settings_of(spider)
    allowed = [*spider.handle_httpstatus_list, *settings.get("HTTPERROR_ALLOWED_CODES", ())]
    return _is_on(settings.get("HTTPERROR_ALLOW_ALL")) or status in allowed


def describe(spider: Spider, digest: str, warnings: list[str]) -> Message:
    name = getattr(spider, "name", None)
    if not isinstance(name, str) or not re.fullmatch(r"[a-z0-9_-]{1,63}", name):
        raise SpiderError(f"{type(spider).__name__}.name is {name!r}, accepted: 1 to 63 of a-z, 0-9, _ and -")
    settings = settings_of(spider)
    if used := sorted(key for key in _COMPONENTS if settings.get(key)):
        raise SpiderError(
            f"custom_settings has {', '.join(used)}, but mocra does not run Scrapy's components: move their"
            " work into the callbacks, and choose the output with -o"
        )
    headers = Headers(settings.get("DEFAULT_REQUEST_HEADERS"))
    if agent := headers.pop("User-Agent", None):
        settings["USER_AGENT"] = agent.decode()
    ignored = sorted(settings.keys() - _KEYS.keys() - _OTHERS - _COMPONENTS)
    warnings = warnings + [f"custom_settings: {key} has no effect in mocra" for key in ignored]
    if any(300 <= status < 400 for status in spider.handle_httpstatus_list):
        warnings.append("handle_httpstatus_list: mocra follows redirects, so no callback gets them")
    domains = [domain.lstrip(".") for domain in listed(spider.allowed_domains)]
    return {
        "type": "describe",
        "version": VERSION,
        "name": name,
        "digest": digest,
        "hosts": [pattern for domain in domains for pattern in _host_patterns(domain)],
        "seeds": list(islice(_origins(spider), _ORIGINS_MAX)),
        "headers": headers.flattened(),
        "cookies": _is_on(settings.get("COOKIES_ENABLED", True)),
        "item_key": list(listed(spider.item_key)),
        "settings": [text for pair in _mocra_settings(settings).items() for text in pair],
        "warnings": warnings,
    }


def _mocra_settings(settings: dict[str, Any]) -> dict[str, str]:
    found = {}
    for name, (key, convert) in _KEYS.items():
        try:
            if name in settings and (value := convert(settings[name])) is not None:
                found[key] = str(value)
        except (TypeError, ValueError, OverflowError):
            raise SpiderError(f"custom_settings: {name} is {settings[name]!r}, accepted: a number") from None
    return found


def _host_patterns(domain: str) -> list[str]:
    is_address = domain.startswith("[") or re.fullmatch(r"[\d.]+", domain)
    return [domain] if is_address else [domain, f"*.{domain}"]


def _origins(spider: Spider) -> Iterator[str]:
    seen = set()
    for urls in (spider.start_urls, getattr(spider, "sitemap_urls", ())):
        # Reading a generator here would leave nothing for `start`.
        for url in listed(urls) if isinstance(urls, list | tuple | str) else ():
            try:
                origin = "{}://{}/".format(*urlsplit(str(url)))
            except ValueError:
                continue  # The run reports it.
            if origin not in seen:
                seen.add(origin)
                yield origin
