"""What mocra needs to know about a spider before it runs."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Any
from urllib.parse import urlsplit

from ._frames import Message
from ._settings import Keys, is_on, mocra_settings, structured
from .errors import SpiderError
from .headers import Headers
from .spider import listed

_ORIGINS_MAX = 10_000
_NAME_MAX = 63
# Scrapy's default for DEFAULT_REQUEST_HEADERS.
_HEADERS = {
    "Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8",
    "Accept-Language": "en",
}


def module_name(name: str) -> str:
    """A spider's name in the characters that mocra accepts. A hash stands in for what would be lost."""
    plain = re.sub(r"[^a-z0-9_-]", "_", name.lower())
    if name.isascii() and len(plain) <= _NAME_MAX:
        return plain
    return f"{plain[: _NAME_MAX - 9]}-{hashlib.sha256(name.encode()).hexdigest()[:8]}"


def describe(spider: Any, settings: Mapping[str, Any], keys: Keys) -> Message:
    """The fields that do not depend on the spider's library. `settings` are those that it sets itself."""
    name = getattr(spider, "name", None)
    if not isinstance(name, str) or not name:
        raise SpiderError(f"{type(spider).__name__}.name is {name!r}, accepted: a str that is not empty")
    headers = Headers(structured(settings.get("DEFAULT_REQUEST_HEADERS", _HEADERS)))
    # mocra chooses among the encodings that it can decode.
    headers.pop("Accept-Encoding", None)
    if agent := headers.pop("User-Agent", None):
        settings = {**settings, "USER_AGENT": agent.decode()}
    domains = getattr(spider, "allowed_domains", None)
    domains = listed(domains) if isinstance(domains, list | tuple | set | str) else ()
    return {
        "name": module_name(name),
        "seeds": list(islice(_origins(spider), _ORIGINS_MAX)),
        "domains": [str(one).lstrip(".") for one in islice(domains, _ORIGINS_MAX) if one],
        "headers": headers.flattened(),
        "cookies": is_on(settings.get("COOKIES_ENABLED", True)),
        "item_key": list(listed(getattr(spider, "item_key", ()))),
        "settings": [text for pair in mocra_settings(settings, keys).items() for text in pair],
    }


def _origins(spider: object) -> Iterator[str]:
    seen = set()
    for urls in (getattr(spider, name, ()) for name in ("start_urls", "sitemap_urls")):
        # Reading a generator here would leave nothing for `start`.
        for url in listed(urls) if isinstance(urls, list | tuple | str) else ():
            try:
                origin = "{}://{}/".format(*urlsplit(str(url)))
            except ValueError:
                continue  # The run reports it.
            if origin not in seen:
                seen.add(origin)
                yield origin
