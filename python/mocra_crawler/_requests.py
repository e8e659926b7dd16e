"""Requests to and from their form in the worker protocol."""

from __future__ import annotations

import inspect
import json
from collections.abc import Callable, Iterator, Mapping
from types import MethodType, ModuleType
from typing import Any

from ._context import ContextCodec
from ._frames import Message
from ._meta import ignored_keys
from ._settings import StatusRules
from ._sharing import SharingWatch
from .errors import CrawlWarning
from .request import Callback, Request, cookie_pairs, cookie_scopes

_HELPER_DEPTH_MAX = 5


def paired(texts: list[str]) -> list[tuple[str, str]]:
    return list(zip(texts[::2], texts[1::2], strict=True))


class BaseCodec:
    """What the requests of this library and of Scrapy have in common."""

    #: The keys of `meta` that mocra sets for each response, so that a request need not store them.
    provided: tuple[str, ...] = ("depth", "redirect_urls")

    def __init__(
        self, spider: Any, settings: Mapping[str, Any], warn: Callable[[CrawlWarning], None]
    ) -> None:
        self._spider, self._warn = spider, warn
        self.statuses = StatusRules(spider, settings)
        self._context = ContextCodec(type(spider))
        self._sharing = SharingWatch(self._context.encode)
        self._names: dict[object, str] = {}
        self._provided = self.provided

    def finish_call(self, has_items: bool) -> None:
        for warning in self._sharing.finish(has_items):
            self._warn(warning)

    def _encode(self, request: Any, extras: dict[str, Any]) -> Message:
        """All fields but the URL and the headers. `extras` are stored with the context."""
        fields: Message = {}
        if request.callback is not None:
            fields["callback"] = self._name(request.callback)
        if request.errback is not None:
            fields["errback"] = self._name(request.errback)
        if request.method != "GET":
            fields["method"] = request.method
        if request.cookies:
            fields["cookies"] = [_text(part) for cookie in cookie_pairs(request.cookies) for part in cookie]
            if scopes := cookie_scopes(request.cookies):
                fields["cookie_scopes"] = list(map(_text, scopes))
        if request.body:
            fields["body"] = request.body
        if request.priority:
            fields["priority"] = request.priority
        if request.dont_filter:
            fields["dont_filter"] = True
        if meta := self._stored_meta(request):
            fields.update(self._options(meta))
        if statuses := self.statuses.taken(meta):
            fields["statuses"] = statuses
        if meta or request.cb_kwargs or extras:
            context = [request.cb_kwargs, meta]
            if shared := self._sharing.store(context):
                extras = extras | {"shared": shared}
            fields["context"] = self._context.encode([*context, extras] if extras else context)
        return fields

    def _stored_meta(self, request: Any) -> dict[str, Any]:
        return {key: one for key, one in request.meta.items() if key not in self._provided}

    def _decode(self, fields: Message) -> tuple[dict[str, Any], dict[str, Any], dict[str, Any]]:
        """Returns a request's `cb_kwargs`, its `meta` and its extras."""
        stored: list[Any] = self._context.decode(fields["context"]) if "context" in fields else [{}, {}]
        keywords, meta, *rest = stored
        extras = rest[0] if rest else {}
        if "shared" in extras:
            self._sharing.receive([keywords, meta], extras["shared"])
        meta.setdefault("depth", fields.get("depth", 0))
        if "redirects" in fields:
            meta["redirect_urls"] = fields["redirects"]
        self._provided = self.provided
        if "task_id" in fields:
            self._provided += ("task_id", "task_meta")
            meta.update(task_id=fields["task_id"], task_meta=json.loads(fields["task_meta"] or "{}"))
        return keywords, meta, extras

    def _options(self, meta: dict[str, Any]) -> Message:
        """What the keys of `meta` that Scrapy interprets mean for the fetch."""
        for warning in ignored_keys(meta):
            self._warn(warning)
        options: Message = {"dont_filter": True} if meta.pop("skip_dupefilter_once", False) else {}
        if meta.get("download_timeout"):
            options["timeout_ms"] = round(float(meta["download_timeout"]) * 1000)
        if meta.get("dont_retry") or meta.get("max_retry_times") is not None:
            options["max_retries"] = 0 if meta.get("dont_retry") else int(meta["max_retry_times"])
        if meta.get("cookiejar") is not None:
            options["session"] = f"jar {meta['cookiejar']}"
        return options

    def _name(self, callback: Callback) -> str:
        is_bound = isinstance(callback, MethodType) and callback.__self__ is self._spider
        function = getattr(callback, "__func__", None) if is_bound else callback
        if function not in self._names:
            # A decorator may have changed the function's own name.
            for name, value in _members(self._spider):
                is_match = value is function if is_bound else getattr(value, "__wrapped__", None) is function
                if is_match and self._find(name) == callback:
                    self._names.setdefault(function, name)
        if function in self._names and (is_bound or self._find(self._names[function]) is callback):
            return self._names[function]
        if isinstance(callback, MethodType):
            for name, value in _helpers(self._spider):
                if (
                    value is callback.__self__
                    and self._find(path := f"{name}.{callback.__name__}") == callback
                ):
                    return path
        raise TypeError(
            f"the callback {getattr(callback, '__name__', callback)!r} is not a method of the spider, so it"
            " cannot be stored: use a method, and pass its data in cb_kwargs"
        )

    def _find(self, name: str) -> Callback | None:
        if "." in name:
            # A method of a helper object that the spider holds.
            found = self._spider
            for part in name.split(".", _HELPER_DEPTH_MAX):
                found = getattr(found, part, None) if _may_follow(found, part) else None
            return found if isinstance(found, MethodType) else None
        method = None if name.startswith("__") else getattr(self._spider, name, None)
        if isinstance(method, MethodType) and method.__self__ is self._spider:
            return method
        is_static = method and isinstance(inspect.getattr_static(self._spider, name, None), staticmethod)
        return method if is_static else None

    def method(self, name: str | None) -> Callback | None:
        if name is None:
            return None
        if (method := self._find(name)) is None:
            raise LookupError(f"the request names the callback {name!r}, which the spider does not have")
        return method


class RequestCodec(BaseCodec):
    def encode(self, request: Request, page_url: str | None = None) -> Message:
        if request.meta.get("proxy"):
            raise ValueError("meta['proxy'] is not supported: use --proxy")
        fields = self._encode(request, {})
        fields["url"] = request.link
        if request.base is not None and request.base != page_url:
            fields["base"] = request.base
        if fields.get("callback") == "parse":
            del fields["callback"]
        if request.headers:
            fields["headers"] = request.headers.flattened()
        if request.render:
            fields["render"] = request.render
        return fields

    def decode(self, fields: Message) -> Request:
        request = Request(
            fields["url"],
            self.method(fields.get("callback")),
            fields.get("method", "GET"),
            paired(fields["headers"]) if "headers" in fields else None,
            fields.get("body"),
            priority=fields.get("priority", 0),
            errback=self.method(fields.get("errback")),
        )
        request.cb_kwargs, request.meta, _ = self._decode(fields)
        return request


def _members(owner: object) -> Iterator[tuple[str, Any]]:
    return (member for kind in type(owner).__mro__ for member in vars(kind).items())


def _may_follow(owner: object, attribute: str) -> bool:
    """A stored name must not reach the crawler, or whatever a module has imported."""
    return not (attribute.startswith("__") or attribute == "crawler" or isinstance(owner, ModuleType))


def _helpers(spider: object) -> Iterator[tuple[str, object]]:
    """The objects that the spider holds, directly or through others, with their paths. Nearest come first."""
    pending = [("", spider)]
    seen = {id(spider)}
    for prefix, owner in pending:
        for name, value in (*getattr(owner, "__dict__", {}).items(), *_members(owner)):
            if not (isinstance(name, str) and _may_follow(owner, name)) or inspect.isroutine(value):
                continue
            yield prefix + name, value
            is_new = type(value).__dictoffset__ != 0 and id(value) not in seen
            if is_new and prefix.count(".") + 1 < _HELPER_DEPTH_MAX:
                seen.add(id(value))
                pending.append((f"{prefix}{name}.", value))


def _text(value: object) -> str:
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)
