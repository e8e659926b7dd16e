"""Reads the proxy that a project has chosen for a request."""

from __future__ import annotations

import base64
from urllib.parse import quote, urlsplit

from scrapy import Request

# Keeps a proxy's credentials for the request's redirects and retries, together with that proxy.
_LOGIN = "_proxy_login"


def take_proxy(request: Request) -> str | None:
    """The proxy's URL with its credentials. Removes `Proxy-Authorization`, which must not reach the site."""
    values = request.headers.pop("Proxy-Authorization", None)
    if not (proxy := request.meta.get("proxy")):
        return None
    if values:
        kind, _, token = values[-1].partition(b" ")
        if kind.lower() != b"basic":
            raise ValueError("Proxy-Authorization: accepted: Basic credentials")
        request.meta[_LOGIN] = [proxy, quote(base64.b64decode(token), safe=":")]
    parts = urlsplit(proxy if "://" in proxy else f"http://{proxy}")
    owner, login = request.meta.get(_LOGIN, (None, ""))
    prefix = f"{login}@" if owner == proxy and parts.username is None else ""
    suffix = ":80" if parts.port is None and parts.scheme == "http" else ""
    return f"{parts.scheme}://{prefix}{parts.netloc}{suffix}"
