"""Finds the syntax trees of a component's code, without running it."""

from __future__ import annotations

import ast
import functools
import inspect
import os
import re
from collections.abc import Container, Iterable, Iterator
from types import FunctionType, ModuleType
from typing import Any

from .._tracebacks import is_project_file
from .components import is_built_in

_ADDING = re.compile(r"append|extend|add|update|setdefault")


@functools.cache
def nodes_of(function: FunctionType) -> list[ast.AST]:
    try:
        lines, first = inspect.getsourcelines(function)
        source = "".join(lines)
        tree = ast.parse(f"if 1:\n{source}" if source[0].isspace() else source)
    except (OSError, SyntaxError):
        return []
    ast.increment_lineno(tree, first - 1 - source[0].isspace())
    nodes = list(ast.walk(tree))
    # Leaves out docstrings, and the pieces of formatted strings.
    skipped: set[ast.AST] = {node.value for node in nodes if isinstance(node, ast.Expr)}
    skipped.update(part for node in nodes if isinstance(node, ast.JoinedStr) for part in node.values)
    return [node for node in nodes if not (isinstance(node, ast.Constant) and node in skipped)]


def methods_of(kind: Any) -> dict[str, FunctionType]:
    bases = [base for base in getattr(kind, "__mro__", ())[::-1] if not is_built_in(base)]
    members = {name: one for base in bases for name, one in vars(base).items()}
    plain = {
        n: one.__func__ if isinstance(one, classmethod | staticmethod) else one for n, one in members.items()
    }
    return {name: inspect.unwrap(one) for name, one in plain.items() if isinstance(one, FunctionType)}


def receivers_of(kind: Any) -> list[tuple[str, str]]:
    """The name of each method that the class connects to a signal, with the signal's name."""
    found = []
    methods = methods_of(kind)
    for node in (node for method in methods.values() for node in nodes_of(method)):
        if isinstance(node, ast.Call) and callee(node) == "connect":
            given = dict(zip(("receiver", "signal"), node.args, strict=False))
            given |= {one.arg: one.value for one in node.keywords if one.arg}
            names = {key: ast.unparse(value).rpartition(".")[2] for key, value in given.items()}
            if names.get("receiver") in methods and "signal" in names:
                found.append((names["receiver"], names["signal"]))
    return found


def own(node: ast.AST) -> str | None:
    """The attribute of `self` with which an expression starts."""
    while isinstance(node, ast.Attribute | ast.Subscript):
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == "self":
            return node.attr
        node = node.value
    return None


class Code:
    """Some methods of a class, and the project's functions that they name, without the `hidden` nodes."""

    def __init__(
        self, kind: Any, names: Iterable[str], skipped: tuple[str, ...] = (), hidden: Container[ast.AST] = ()
    ) -> None:
        methods = methods_of(kind)
        self._kind = kind
        self._helpers = list(
            {
                id(value): value
                for method in methods.values()
                for node in nodes_of(method)
                if isinstance(node, ast.Name)
                and isinstance(value := method.__globals__.get(node.id), type | ModuleType)
            }.values()
        )
        self.functions = [methods[name] for name in names if name in methods]
        self.nodes: list[ast.AST] = []
        self.texts: list[tuple[ast.AST, str]] = []
        for function in self.functions:
            nodes = [node for node in nodes_of(function) if node not in hidden]
            self.nodes += nodes
            for node, value in ((part, one) for part in nodes for one in self._values(part, function)):
                if isinstance(value, classmethod | staticmethod):
                    value = value.__func__
                elif isinstance(value, type) and value is not kind:
                    value = methods_of(value).get("__init__")
                if isinstance(value, str | os.PathLike):
                    self.texts.append((node, str(value)))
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
        return [one for one in found if re.fullmatch(pattern, callee(one))]

    def place(self, node: ast.AST) -> str:
        function = next(one for one in self.functions if node in nodes_of(one))
        return f"{os.path.basename(function.__code__.co_filename)}:{getattr(node, 'lineno', 0)}"

    def assignments(self) -> Iterator[tuple[ast.expr, ast.expr]]:
        """Each target with its value. The value of `a += b` is `a + b`."""
        for node in self.nodes:
            if isinstance(node, ast.Assign):
                yield from ((target, node.value) for target in node.targets)
            elif isinstance(node, ast.AugAssign):
                yield node.target, ast.BinOp(node.target, node.op, node.value)
            elif isinstance(node, ast.AnnAssign | ast.NamedExpr) and node.value:
                yield node.target, node.value
            elif isinstance(node, ast.For | ast.comprehension):
                targets = node.target.elts if isinstance(node.target, ast.Tuple) else [node.target]
                yield from ((target, node.iter) for target in targets)

    def additions(self) -> Iterator[tuple[ast.expr, ast.expr]]:
        """Each container with a value that is put into it."""
        yield from (pair for pair in self.assignments() if isinstance(pair[0], ast.Subscript))
        for call in self.calls(_ADDING):
            if isinstance(call.func, ast.Attribute):
                yield call.func.value, ast.Tuple(call.args, ast.Load())

    def origins(self, tree: ast.AST) -> list[ast.AST]:
        """The nodes of an expression, and of all values that are assigned to its variables."""
        found = list(ast.walk(tree))
        values: dict[str, list[ast.AST]] = {}
        for target, value in self.assignments():
            if name := variable(target):
                values.setdefault(name, []).extend(ast.walk(value))
        for node in found:
            found.extend(values.pop(variable(node), ()))
        return found


def callee(call: ast.Call) -> str:
    return getattr(call.func, "attr", getattr(call.func, "id", ""))


def variable(node: ast.AST) -> str:
    """The name of a local variable, or a dot and the name of an attribute of the spider or its class."""
    while isinstance(node, ast.Subscript):
        node = node.value
    if isinstance(node, ast.Attribute) and re.match(r"self$|[A-Z]", getattr(node.value, "id", "")):
        return f".{node.attr}"
    return getattr(node, "id", "")


def variables(tree: ast.AST) -> set[str]:
    return set(map(variable, ast.walk(tree))) - {""}
