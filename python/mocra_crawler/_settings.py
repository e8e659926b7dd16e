"""What Scrapy's settings mean for mocra."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import Any

from .errors import SpiderError

# The largest response that mocra accepts. It stands in for Scrapy's 0, which means no limit.
_BODY_MAX = 1 << 30
_REDIRECTS = (301, 302, 303, 307, 308)
# mocra makes a dead letter of these when their retries are used up.
OVERLOADED = (429, 503)
# Attributes of a spider that stand for a setting.
_ATTRIBUTES = {
    "download_delay": "DOWNLOAD_DELAY",
    "download_maxsize": "DOWNLOAD_MAXSIZE",
    "download_timeout": "DOWNLOAD_TIMEOUT",
    "max_concurrent_requests": "CONCURRENT_REQUESTS_PER_DOMAIN",
    "user_agent": "USER_AGENT",
}


def is_on(value: object) -> bool:
    return str(value).lower() not in ("false", "0", "none", "")


Keys = Mapping[str, tuple[str, Callable[[Any], object]]]

# Scrapy's settings, with mocra's key and its value. None leaves the key alone.
KEYS: Keys = {
    "CLOSESPIDER_PAGECOUNT": ("frontier.max_pages", lambda count: int(count) or None),
    "CONCURRENT_REQUESTS_PER_DOMAIN": ("politeness.per_host_concurrency", int),
    "DEPTH_LIMIT": ("frontier.max_depth", lambda depth: int(depth) or None),
    "DOWNLOAD_DELAY": ("politeness.delay_ms", lambda seconds: round(float(seconds) * 1000)),
    "DOWNLOAD_MAXSIZE": ("download_config.max_response_size", lambda n: min(int(n) or _BODY_MAX, _BODY_MAX)),
    "DOWNLOAD_TIMEOUT": ("download_config.timeout", lambda s: min(max(1, round(float(s))), 3600)),
    "REDIRECT_MAX_TIMES": ("download_config.max_redirects", lambda count: min(int(count), 100)),
    "RETRY_TIMES": ("crawler.request_max_retries", lambda count: min(int(count), 100)),
    "RETRY_ENABLED": ("crawler.request_max_retries", lambda on: None if is_on(on) else 0),
    "ROBOTSTXT_OBEY": ("politeness.robots", lambda on: "obey" if is_on(on) else "ignore"),
    "USER_AGENT": ("download_config.user_agent", str),
}
# The further settings that the description or `StatusRules` apply.
OTHERS = frozenset(
    {
        "COOKIES_ENABLED",
        "DEFAULT_REQUEST_HEADERS",
        "HTTPERROR_ALLOWED_CODES",
        "HTTPERROR_ALLOW_ALL",
        "METAREFRESH_ENABLED",
        "REDIRECT_ENABLED",
    }
)


def attribute_settings(spider: object) -> dict[str, Any]:
    values = {setting: getattr(spider, name, None) for name, setting in _ATTRIBUTES.items()}
    return {name: value for name, value in values.items() if value is not None}


def mocra_settings(settings: Mapping[str, Any], keys: Keys) -> dict[str, str]:
    found = {}
    for name, (key, convert) in keys.items():
        try:
            if name in settings and (value := convert(settings[name])) is not None:
                found[key] = str(value)
        except (TypeError, ValueError, OverflowError):
            raise SpiderError(f"the setting {name} is {settings[name]!r}, accepted: a number") from None
    return found


def structured(value: Any) -> Any:
    """A setting from the command line is text, which for a dict or a list is JSON."""
    return json.loads(value) if isinstance(value, str) and value.startswith(("{", "[")) else value


class StatusRules:
    """Which responses a request's callback takes, by Scrapy's rules."""

    def __init__(self, spider: object, settings: Mapping[str, Any]) -> None:
        codes = structured(settings.get("HTTPERROR_ALLOWED_CODES")) or ()
        self._own = getattr(spider, "handle_httpstatus_list", ())
        self._allowed = [int(code) for code in (codes.split(",") if isinstance(codes, str) else codes)]
        self._allows_all = is_on(settings.get("HTTPERROR_ALLOW_ALL"))
        self._redirects = is_on(settings.get("REDIRECT_ENABLED", True))
        self._refreshes = is_on(settings.get("METAREFRESH_ENABLED", True))
        self._usual = self._taken({})

    def is_handled(self, meta: Mapping[str, Any], status: int) -> bool:
        """Whether a response goes to the callback instead of the errback."""
        if 200 <= status < 300 or meta.get("handle_httpstatus_all"):
            return True
        if "handle_httpstatus_list" in meta:
            return status in meta["handle_httpstatus_list"]
        return self._allows_all or status in self._own or status in self._allowed

    def taken(self, meta: Mapping[str, Any]) -> str:
        """The protocol's field `statuses`."""
        has_rules = "handle_httpstatus_all" in meta or "handle_httpstatus_list" in meta
        return self._taken(meta) if has_rules or "dont_redirect" in meta else self._usual

    def _taken(self, meta: Mapping[str, Any]) -> str:
        takes_all = meta.get("dont_redirect") or meta.get("handle_httpstatus_all") or not self._redirects
        listed = meta.get("handle_httpstatus_list", ())
        taken: list[object] = [one for one in _REDIRECTS if takes_all or one in listed or one in self._own]
        taken += [status for status in (403, *OVERLOADED) if self.is_handled(meta, status)]
        if meta.get("dont_redirect") or not self._refreshes:
            taken.append("refresh")
        return " ".join(map(str, taken))
