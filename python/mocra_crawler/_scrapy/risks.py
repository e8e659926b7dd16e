"""Reads a component's source for evidence that a new worker would lose data. It runs none of that code."""

from __future__ import annotations

import ast
import dataclasses
import re
from collections.abc import Iterator
from types import FunctionType
from typing import Any

from .components import name_of
from .source import Code, callee, methods_of, nodes_of, own, receivers_of, variable, variables

_CREATING = ("__init__", "from_crawler", "from_settings")
_OPENING = (*_CREATING, "open_spider", "spider_opened", "engine_started")
_CLOSING = ("close_spider", "spider_closed", "closed", "close", "engine_stopped", "__del__")
_ERASING_SQL = re.compile(
    r"(?i)(^|;)\s*(drop\s+(table|database|schema)\b|truncate\s|create\s+or\s+replace\s+table\b"
    r"|delete\s+from\s+[^\s;]+\s*(;|$))"
)
_ERASING = re.compile(r"drop(_all|_collection|_database|_tables?)?|flush(db|all)|truncate(_table)?")
_ERASING_ALL = re.compile(r"indices\.delete\(|\(\{\}\)$|(all\(\)|query\(\w+\))\.delete\(\)$")
_OVERWRITING = re.compile(r"to_(csv|excel|json|parquet|pickle)|write_(text|bytes)|put_object")
_STORING = re.compile(
    r"(write|insert|bulk|execute|export_item|save|upload|upsert|append_rows|add_all)\w*"
    r"|dump|commit|to_sql|post"
)
_CHANGING = re.compile(r"execute\w*|add|merge")
_CONNECTING = re.compile(r"open|connect|create_engine|\w*(Client|Database|DB|Writer)")
_LOADING = re.compile(r"loads?|read\w*|DictReader")
_REPORTING = re.compile(r"len|print|log|debug|info|warning|error|(set|inc)_value")
_MARKER_FILE = re.compile(r"\.(flag|lock|pid|done)$")
_DATA_FILE = re.compile(r"\*|\.(\w*db|sqlite3?|[ct]sv|\w*json\w*|jl|xml|xlsx?|parquet|pkl|pickle)\b")
_REQUESTING = re.compile(r"\w*Request|follow(_all)?|from_response")


@dataclasses.dataclass(frozen=True)
class Risk:
    component: str
    cause: str
    #: Whether passing the earlier items to the component again restores its data.
    is_replayable: bool = False
    #: Whether nothing is lost if the last worker has closed the spider.
    needs_kill: bool = False


def is_stateful(kind: Any, is_spider: bool) -> bool:
    """Whether the class has code for the spider's opening or closing, or is a component that opens files."""
    methods = methods_of(kind)
    if methods.keys() & {*_phase(kind, _OPENING + _CLOSING)} - {*_CREATING}:
        return True
    return not is_spider and bool(Code(kind, methods).calls(f"open|{_OVERWRITING.pattern}"))


def _phase(kind: Any, names: tuple[str, ...]) -> tuple[str, ...]:
    """`names`, and the methods of any name that receive those signals."""
    return (*names, *(name for name, signal in receivers_of(kind) if signal in names and name not in names))


def risks_of(kind: Any, is_spider: bool = False) -> Iterator[Risk]:
    component = _Component(kind, is_spider)
    if risk := component.at_opening() or component.replaced() or component.uncommitted() or component.held():
        yield risk
    if is_spider:
        starting = (*_phase(kind, _OPENING), "start", "start_requests")
        names = [name for name in methods_of(kind) if name not in starting]
        for attribute, node in sorted(_counters([methods_of(kind)[name] for name in names]).items()):
            cause = f"builds requests from self.{attribute}, which would start again"
            yield Risk(name_of(kind), f"{cause} ({Code(kind, names).place(node)})")


class _Component:
    """A class's code in each phase of a crawl. Each public method looks for one kind of risk."""

    def __init__(self, kind: Any, is_spider: bool) -> None:
        methods = methods_of(kind)
        self._kind = kind
        self._is_spider = is_spider
        self._is_pipeline = not is_spider and "process_item" in methods
        self._all = Code(kind, methods)
        # A constructor may name the other methods, to connect them to signals.
        self._later = (*_CLOSING, "item_scraped", "parse", *(name for name, _ in receivers_of(kind)))
        opening = _phase(kind, _OPENING)
        self._opening = Code(kind, opening, skipped=self._later)
        self._closing = Code(kind, _phase(kind, _CLOSING))
        others = [n for n, one in methods.items() if one not in self._closing.functions and n not in opening]
        self._entries = ["process_item"] if self._is_pipeline else others
        self._working = Code(kind, self._entries)
        used = _used(self._closing)
        self._held = {name: node for name, node in _collections(self._working).items() if name in used}

    def at_opening(self) -> Risk | None:
        removals = self._removals(self._opening)
        if found := _erasures(self._opening) or [path for path in removals if self._is_store(path)]:
            return self._risk("erases its store when it opens", found[0])
        if self._is_spider:
            creating = Code(self._kind, _CREATING, skipped=("spider_opened", *self._later))
            if found := _overwrites(creating):
                return self._risk("overwrites a file when it is created", found[0])
        if removals:
            # If the items are stored elsewhere, a replay would repeat them.
            cause = "removes files that may hold data when it opens"
            return self.replaced() or self._risk(cause, removals[0], can_replay=False)
        return None

    def replaced(self) -> Risk | None:
        cause = "collects data, and replaces its earlier output with that"
        if (books := self._opening.calls("Workbook")) and not self._opening.calls("load_workbook"):
            return self._risk(cause, books[0])
        found = _overwrites(self._closing) or _erasures(self._closing) or self._removals(self._closing)
        restored = [self._is_read_back(name) for name in self._held]
        if not found or all(restored):
            return None
        # A replay would repeat what it has read back or committed.
        return self._risk(cause, found[0], can_replay=not (any(restored) or self._working.calls("commit")))

    def uncommitted(self) -> Risk | None:
        if any(
            re.search("autocommit|isolation_level=None", ast.unparse(one))
            for one in self._opening.calls(".*")
        ):
            return None
        last = self._closing.calls("commit")
        if last and self._working.calls(_CHANGING) and not _commits(self._working):
            return self._risk("commits only when it closes", last[0], needs_kill=True)
        always = Code(self._kind, self._entries, hidden=_batched(self._working))
        if (batches := self._working.calls("commit")) and always.calls(_CHANGING) and not _commits(always):
            cause = "holds data that it commits in batches"
            return self._risk(cause, batches[0], can_replay=False, needs_kill=_commits(self._closing))
        return None

    def held(self) -> Risk | None:
        sessions = {own(call.func) for call in self._working.calls("commit")}
        found = [node for name, node in self._held.items() if name not in sessions]
        if not (found and (self._closing.calls(_STORING) or _overwrites(self._closing))):
            return None
        # A replay would repeat the batches that it has written.
        can_replay = not self._working.calls(_STORING)
        return self._risk("holds data that it writes when it closes", found[0], can_replay, needs_kill=True)

    def _risk(self, cause: str, evidence: ast.AST, can_replay: bool = True, needs_kill: bool = False) -> Risk:
        cause = f"{cause} ({self._all.place(evidence)})"
        return Risk(name_of(self._kind), cause, self._is_pipeline and can_replay, needs_kill)

    def _removals(self, code: Code) -> list[ast.AST]:
        """The paths that it removes, except those that evidently hold no items."""
        found: list[ast.AST] = []
        for call in code.calls("remove|unlink|rmtree"):
            if callee(call) == "remove" and ast.unparse(call.func) != "os.remove":
                continue
            path = call.args[0] if call.args else call.func
            names = self._file_names(path)
            if names and all(map(_MARKER_FILE.search, names)):
                continue
            is_unknown = not names or callee(call) == "rmtree"
            if is_unknown or any(map(_DATA_FILE.search, names)) or self._is_store(path):
                found.append(path)
        return found

    def _texts(self, tree: ast.AST) -> set[str]:
        origins = set(self._all.origins(tree))
        return {text for node, text in self._all.texts if node in origins and text}

    def _file_names(self, path: ast.AST) -> set[str]:
        return {text for text in self._texts(path) if re.search(r"\.\w+$", text)}

    def _is_store(self, path: ast.AST) -> bool:
        """Whether the component also opens this path, or one below it."""
        names = self._file_names(path) or self._texts(path)
        pattern = f"{_CONNECTING.pattern}|{_OVERWRITING.pattern}"
        phases = [self._opening, self._working] + [self._closing] * bool(self._held)
        name = variable(path) or variable(getattr(path, "value", path))
        return any(
            any(one in text for text in self._texts(call) for one in names)
            or (name and name in map(variable, self._all.origins(call)))
            for code in phases
            for call in code.calls(pattern)
        )

    def _is_read_back(self, attribute: str) -> bool:
        """Whether loaded data goes into the attribute, or is joined with it at closing."""
        phases = [self._opening, self._closing]
        loaded = _reached(phases, {f"{callee(call)}()" for code in phases for call in code.calls(_LOADING)})
        held = _reached([self._closing], {f".{attribute}"})
        joins = [_inputs(target) | _inputs(value) for target, value in self._closing.additions()]
        joins += [
            _inputs(node)
            for node in self._closing.nodes
            if isinstance(node, ast.BinOp | ast.AugAssign | ast.List)
            or (isinstance(node, ast.Dict) and not any(node.keys))
            or (isinstance(node, ast.Call) and callee(node) in ("concat", "merge", "union", "chain"))
        ]
        return f".{attribute}" in loaded or any(names & loaded and names & held for names in joins)


def _inputs(node: ast.AST) -> set[str]:
    """The variables and functions whose data an expression has. Options and connections pass on none."""
    if isinstance(node, ast.keyword) and node.arg != "data":
        return set()
    if isinstance(node, ast.Call) and _CONNECTING.fullmatch(callee(node)):
        return set()
    name = f"{callee(node)}()" if isinstance(node, ast.Call) else variable(node)
    return {name}.union(*map(_inputs, ast.iter_child_nodes(node))) - {"", "self"}


def _reached(phases: list[Code], sources: set[str]) -> set[str]:
    """`sources`, and the variables and functions that get their data."""
    flows = []
    for code in phases:
        flows += [(variable(to), _inputs(value)) for to, value in (*code.assignments(), *code.additions())]
        for function in code.functions:
            results = (node for node in nodes_of(function) if isinstance(node, ast.Return | ast.Yield))
            flows += [(f"{function.__name__}()", _inputs(node)) for node in results]
    reached = set(sources)
    while more := {name for name, inputs in flows if inputs & reached} - reached:
        reached |= more
    return reached


def _erasures(code: Code) -> list[ast.AST]:
    return [
        *code.calls(_ERASING),
        *(node for node, text in code.texts if _ERASING_SQL.search(text)),
        *(call for call in code.calls("remove|delete|delete_many") if _ERASING_ALL.search(ast.unparse(call))),
    ]


def _overwrites(code: Code) -> list[ast.AST]:
    return [
        *(call for call in code.calls("open") if re.search(r"'w[bt+]*'", ast.unparse(call))),
        *(call for call in code.calls(_OVERWRITING) if "mode='a'" not in ast.unparse(call)),
        *(call for call in code.calls("to_sql") if "'replace'" in ast.unparse(call)),
    ]


def _commits(code: Code) -> bool:
    # A connection commits at the end of its `with` block.
    blocks = (node.context_expr for node in code.nodes if isinstance(node, ast.withitem))
    return bool(code.calls("commit|begin")) or any(map(own, blocks))


def _updates(code: Code) -> list[tuple[ast.expr, ast.expr]]:
    """The assignments that build on their target's earlier value."""
    return [(target, value) for target, value in code.assignments() if variable(target) in variables(value)]


def _collections(code: Code) -> dict[str, ast.AST]:
    """The attributes to which it adds, other than counters, each with a place where it does."""
    targets = [target for target, _ in code.additions()]
    for target, value in _updates(code):
        if not (isinstance(value, ast.BinOp) and re.match(r"\d+$|len\(", ast.unparse(value.right))):
            targets.append(target)
    return {name: target for target in targets if (name := own(target))}


def _used(code: Code) -> set[str | None]:
    """The attributes that it does more with than to count, test, log or clear them."""
    reports = (call for call in code.calls(_REPORTING) if all(one.arg != "file" for one in call.keywords))
    ignored = {node for call in (*reports, *code.calls("clear")) for node in ast.walk(call)}
    ignored |= {node.test for node in code.nodes if isinstance(node, ast.If)}
    ignored -= {node for call in code.calls(_STORING) for node in (*call.args, call.func)}
    return {own(node) for node in code.nodes if node not in ignored}


def _batched(code: Code) -> set[ast.AST]:
    """The nodes that run only if a test of a counter lets them."""
    counters = {variable(target) for target, _ in _updates(code) if variable(target).startswith(".")}
    sizes = {f"len(self.{name})" for name in _collections(code)}

    def is_count(node: ast.AST) -> bool:
        is_remainder = isinstance(node, ast.BinOp) and isinstance(node.op, ast.Mod)
        return is_remainder or variable(node) in counters or ast.unparse(node) in sizes

    guarded: list[ast.AST] = []
    for parent in code.nodes:
        children = list(ast.iter_child_nodes(parent))
        for index, node in enumerate(children):
            if isinstance(node, ast.If) and any(map(is_count, ast.walk(node.test))):
                guarded += children[index:] if isinstance(node.body[-1], ast.Return) else [node]
    return {node for tree in guarded for node in ast.walk(tree)}


def _counters(functions: list[FunctionType]) -> dict[str, ast.AST]:
    """The attributes that callbacks count up, and that end up in a request."""
    counted: dict[str, ast.AST] = {}
    used = set()
    for function in functions:
        nodes = nodes_of(function)
        assignments = [node for node in nodes if isinstance(node, ast.Assign)]
        counted |= {variable(node.target): node for node in nodes if isinstance(node, ast.AugAssign)}
        for one in assignments:
            if isinstance(one.value, ast.BinOp) and variable(one.targets[0]) in variables(one.value):
                counted[variable(one.targets[0])] = one
        calls = (
            node for node in nodes if isinstance(node, ast.Call) and _REQUESTING.fullmatch(callee(node))
        )
        sources = {name for call in calls for name in variables(call)}
        for one in sorted(assignments, key=lambda node: -node.lineno):
            if variable(one.targets[0]) in sources:
                sources |= variables(one.value)
        used |= sources
    return {name[1:]: counted[name] for name in counted.keys() & used if name.startswith(".")}
