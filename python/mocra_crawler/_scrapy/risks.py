"""Reads a component's source for evidence that a new worker would lose data. It runs none of that code."""

from __future__ import annotations

import ast
import dataclasses
import functools
import inspect
import re
from collections.abc import Iterable, Iterator
from types import FunctionType, ModuleType
from typing import Any

from .._tracebacks import is_project_file
from .components import is_built_in, name_of

_CREATING = ("__init__", "from_crawler", "from_settings")
_OPENING = (*_CREATING, "open_spider", "spider_opened", "engine_started")
_CLOSING = ("close_spider", "spider_closed", "closed", "close", "engine_stopped", "__del__")
_ERASING_SQL = re.compile(
    r"(?i)(^|;)\s*(drop\s+(table|database|schema)\b|truncate\s|create\s+or\s+replace\s+table\b"
    r"|delete\s+from\s+[^\s;]+\s*(;|$))"
)
_ERASING = re.compile(
    r"drop(_all|_collection|_database|_tables?)?|flush(db|all)|rmtree|unlink|truncate(_table)?"
)
_OVERWRITING = re.compile(r"to_(csv|excel|json|parquet|pickle)|write_(text|bytes)|put_object")
_STORING = re.compile(
    r"(write|insert|bulk|execute|export_item|save|upload|upsert|append_rows|add_all)\w*"
    r"|dump|commit|to_sql|post"
)
_ADDING = re.compile(r"append|extend|add|update|setdefault")
_REQUESTING = re.compile(r"\w*Request|follow(_all)?|from_response")


@dataclasses.dataclass(frozen=True)
class Risk:
    component: str
    cause: str
    #: Whether passing the earlier items to the component again restores its data.
    is_replayable: bool = False
    #: Whether nothing is lost if the last worker has closed the spider.
    needs_kill: bool = False


@functools.cache
def _nodes(function: FunctionType) -> list[ast.AST]:
    try:
        source = inspect.getsource(function)
        tree = ast.parse(f"if 1:\n{source}" if source[0].isspace() else source)
    except (OSError, SyntaxError):
        return []
    nodes = list(ast.walk(tree))
    # Leaves out docstrings, and the pieces of formatted strings.
    skipped: set[ast.AST] = {node.value for node in nodes if isinstance(node, ast.Expr)}
    skipped.update(part for node in nodes if isinstance(node, ast.JoinedStr) for part in node.values)
    return [node for node in nodes if not (isinstance(node, ast.Constant) and node in skipped)]


def _methods(kind: Any) -> dict[str, FunctionType]:
    bases = [base for base in getattr(kind, "__mro__", ())[::-1] if not is_built_in(base)]
    members = {name: one for base in bases for name, one in vars(base).items()}
    plain = {
        n: one.__func__ if isinstance(one, classmethod | staticmethod) else one for n, one in members.items()
    }
    return {name: inspect.unwrap(one) for name, one in plain.items() if isinstance(one, FunctionType)}


def _own(node: ast.AST) -> str | None:
    """The attribute of `self` with which an expression starts."""
    while isinstance(node, ast.Attribute | ast.Subscript):
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == "self":
            return node.attr
        node = node.value
    return None


class _Code:
    """Some methods of a class, and the project's functions that they name."""

    def __init__(self, kind: Any, names: Iterable[str], skipped: tuple[str, ...] = ()) -> None:
        methods = _methods(kind)
        self._kind = kind
        self._helpers = list(
            {
                id(value): value
                for method in methods.values()
                for node in _nodes(method)
                if isinstance(node, ast.Name)
                and isinstance(value := method.__globals__.get(node.id), type | ModuleType)
            }.values()
        )
        self.functions = [methods[name] for name in names if name in methods]
        self.nodes: list[ast.AST] = []
        self.texts: list[str] = []
        for function in self.functions:
            self.nodes += _nodes(function)
            for value in (one for node in _nodes(function) for one in self._values(node, function)):
                if isinstance(value, classmethod | staticmethod):
                    value = value.__func__
                elif isinstance(value, type) and value is not kind:
                    value = _methods(value).get("__init__")
                if isinstance(value, str):
                    self.texts.append(value)
                elif (
                    isinstance(value, FunctionType)
                    and value not in self.functions
                    and value.__name__ not in skipped
                ):
                    if value in methods.values() or is_project_file(value.__code__.co_filename):
                        self.functions.append(value)

    def _values(self, node: ast.AST, function: FunctionType) -> Iterator[object]:
        if isinstance(node, ast.Constant):
            yield node.value
        elif isinstance(node, ast.JoinedStr):
            yield "".join(str(part.value) if isinstance(part, ast.Constant) else "x" for part in node.values)
        elif isinstance(node, ast.Name):
            yield function.__globals__.get(node.id)
        elif isinstance(node, ast.Attribute):
            owners: list[Any] = self._helpers
            if isinstance(node.value, ast.Name) and node.value.id in ("self", "cls"):
                owners = [self._kind, *owners]
            elif isinstance(node.value, ast.Call) and getattr(node.value.func, "id", "") == "super":
                owners = list(self._kind.__mro__)
            for owner in owners:
                yield from (vars(base).get(node.attr) for base in getattr(owner, "__mro__", [owner]))

    def calls(self, pattern: str | re.Pattern[str]) -> list[ast.Call]:
        found = (node for node in self.nodes if isinstance(node, ast.Call))
        return [one for one in found if re.fullmatch(pattern, _callee(one))]

    def erases(self) -> bool:
        removals = map(ast.unparse, self.calls("remove|delete|delete_many"))
        whole = r"^os\.remove\(|indices\.delete\(|\(\{\}\)$|(all\(\)|query\(\w+\))\.delete\(\)$"
        return bool(
            self.calls(_ERASING)
            or any(map(_ERASING_SQL.search, self.texts))
            or any(re.search(whole, text) for text in removals)
        )

    def overwrites(self) -> bool:
        return (
            any(re.search(r"'w[bt+]*'", ast.unparse(call)) for call in self.calls("open"))
            or any("mode='a'" not in ast.unparse(call) for call in self.calls(_OVERWRITING))
            or any("'replace'" in ast.unparse(call) for call in self.calls("to_sql"))
        )

    def commits(self) -> bool:
        # A connection commits at the end of its `with` block.
        blocks = (node.context_expr for node in self.nodes if isinstance(node, ast.withitem))
        return bool(self.calls("commit|begin")) or any(map(_own, blocks))

    def collections(self) -> set[str | None]:
        """The attributes to which it adds."""
        stores = (
            one for one in self.nodes if isinstance(one, ast.Subscript) and isinstance(one.ctx, ast.Store)
        )
        added = (call.func.value for call in self.calls(_ADDING) if isinstance(call.func, ast.Attribute))
        return {*map(_own, stores), *map(_own, added)} - {None}


def is_stateful(kind: Any) -> bool:
    """Whether the project's own class has code that runs when the spider opens or closes."""
    return bool(_methods(kind).keys() & {*_OPENING, *_CLOSING} - {*_CREATING})


def risks_of(kind: Any, is_spider: bool = False) -> Iterator[Risk]:
    name = name_of(kind)
    methods = _methods(kind)
    is_pipeline = not is_spider and "process_item" in methods
    # A constructor may name the other methods, to connect them to signals.
    opening = _Code(kind, _OPENING, skipped=(*_CLOSING, "item_scraped", "parse"))
    closing = _Code(kind, _CLOSING)
    others = [n for n, one in methods.items() if one not in closing.functions and n not in _OPENING]
    working = _Code(kind, ["process_item"] if is_pipeline else others)
    held = working.collections() & set(map(_own, closing.nodes))
    is_workbook = opening.calls("Workbook") and not opening.calls("load_workbook")
    # Such a component reads back what it has saved.
    loads = opening.calls(r"load|read\w*") or closing.calls(r"load|read\w*")
    if opening.erases():
        yield Risk(name, "erases its store when it opens", is_pipeline)
    elif is_spider and _Code(kind, _CREATING, skipped=("spider_opened", "parse", *_CLOSING)).overwrites():
        yield Risk(name, "overwrites a file when it is created")
    elif is_workbook or held and not loads and (closing.overwrites() or closing.erases()):
        yield Risk(name, "collects data, and replaces its earlier output with that", is_pipeline)
    elif closing.calls("commit") and working.calls(r"execute\w*|add|merge") and not working.commits():
        if not any(
            re.search("autocommit|isolation_level=None", ast.unparse(one)) for one in opening.calls(".*")
        ):
            yield Risk(name, "commits only when it closes", is_pipeline, needs_kill=True)
    elif held - {_own(call.func) for call in working.calls("commit")} and (
        closing.calls(_STORING) or closing.overwrites()
    ):
        # A replay would repeat the batches that it has written.
        is_replayable = is_pipeline and not working.calls(_STORING)
        yield Risk(name, "holds data that it writes when it closes", is_replayable, needs_kill=True)
    if is_spider:
        callbacks = [one for n, one in methods.items() if n not in (*_OPENING, "start", "start_requests")]
        for attribute in sorted(_counters(callbacks)):
            yield Risk(name, f"builds requests from self.{attribute}, which would start again")


def _counters(functions: list[FunctionType]) -> set[str]:
    """The attributes that callbacks count up, and that end up in a request."""
    counted = set()
    used = set()
    for function in functions:
        nodes = _nodes(function)
        assignments = [node for node in nodes if isinstance(node, ast.Assign)]
        counted |= {_variable(node.target) for node in nodes if isinstance(node, ast.AugAssign)}
        for one in assignments:
            if isinstance(one.value, ast.BinOp):
                counted |= {_variable(one.targets[0])} & _variables(one.value)
        calls = (
            node for node in nodes if isinstance(node, ast.Call) and _REQUESTING.fullmatch(_callee(node))
        )
        sources = {name for call in calls for name in _variables(call)}
        for one in sorted(assignments, key=lambda node: -node.lineno):
            if _variable(one.targets[0]) in sources:
                sources |= _variables(one.value)
        used |= sources
    return {name[1:] for name in counted & used if name.startswith(".")}


def _callee(call: ast.Call) -> str:
    return getattr(call.func, "attr", getattr(call.func, "id", ""))


def _variable(node: ast.AST) -> str:
    """The name of a local variable, or a dot and the name of an attribute of the spider or its class."""
    while isinstance(node, ast.Subscript):
        node = node.value
    if isinstance(node, ast.Attribute) and re.match(r"self$|[A-Z]", getattr(node.value, "id", "")):
        return f".{node.attr}"
    return getattr(node, "id", "")


def _variables(tree: ast.AST) -> set[str]:
    return set(map(_variable, ast.walk(tree))) - {""}
