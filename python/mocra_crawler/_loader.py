"""Finds the spider in a file."""

from __future__ import annotations

import hashlib
import importlib
import importlib.machinery
import importlib.util
import sys
from pathlib import Path
from types import ModuleType

from .errors import SpiderError
from .spider import Spider

_PORTING = "import Spider, Request and the others from mocra_crawler instead of scrapy"


def load(path: Path, name: str | None) -> tuple[type[Spider], str, list[str]]:
    """Returns the spider's class, a digest of its code, and warnings."""
    if path.name in ("scrapy.cfg", "settings.py") or (path / "scrapy.cfg").exists():
        raise SpiderError(
            f"{path} is a Scrapy project. mocra runs single spiders, without a project's settings, pipelines"
            f" and middleware: name a spider's file, and {_PORTING}"
        )
    if path.is_dir() or path.suffix in (".toml", ".yaml", ".yml", ".ipynb"):
        raise SpiderError(f"{path} is not a Python file")
    known = set(sys.modules)
    try:
        module, root = _import(path)
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] in ("scrapy", "twisted"):
            raise SpiderError(f"{path} is written for Scrapy, which mocra does not run: {_PORTING}") from None
        raise
    warnings = []
    if any((folder / "scrapy.cfg").exists() for folder in path.parents):
        warnings.append(f"{path.name} is in a Scrapy project, whose settings and pipelines are not used")
    return _choose(module, path, name), _digest(set(sys.modules) - known, root), warnings


def _import(path: Path) -> tuple[ModuleType, Path]:
    """Imports a file as `python -m` would: within its package, and with its neighbours importable."""
    root, parts = path.parent, [path.stem]
    while (root / "__init__.py").exists() and root.name.isidentifier():
        root, parts = root.parent, [root.name, *parts]
    # At the end, so that a file named like a module of the standard library does not replace it.
    sys.path.append(str(root))
    if len(parts) > 1:
        importlib.import_module(".".join(parts[:-1]))
    name = ".".join(parts)
    found = importlib.util.find_spec(name) if path.stem.isidentifier() and name not in sys.modules else None
    if found is None or found.origin != str(path):
        name = ".".join([*parts[:-1], "mocra_spider"])
    loader = importlib.machinery.SourceFileLoader(name, str(path))
    spec = importlib.util.spec_from_file_location(name, path, loader=loader)
    assert spec is not None
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    # Cached bytecode could miss a fix that was made within the same second.
    exec(loader.source_to_code(path.read_bytes(), str(path)), vars(module))
    return module, root


def _choose(module: ModuleType, path: Path, name: str | None) -> type[Spider]:
    classes = list(dict.fromkeys(value for value in vars(module).values() if isinstance(value, type)))
    own = [kind for kind in classes if kind.__module__ == module.__name__]
    spiders = [kind for kind in classes if issubclass(kind, Spider) and getattr(kind, "name", None)]
    candidates = [kind for kind in spiders if (kind.name == name if name else kind in own)]
    if len(candidates) == 1:
        return candidates[0]
    if any(base.__module__.startswith("scrapy.spiders") for kind in own for base in kind.__mro__):
        raise SpiderError(f"{path} is written for Scrapy, which mocra does not run: {_PORTING}")
    if not spiders:
        raise SpiderError(f"{path} has no subclass of mocra_crawler.Spider with a name")
    names = ", ".join(kind.name for kind in spiders)
    if name and not candidates:
        raise SpiderError(f"{path} has no spider named {name!r}; it has {names}")
    raise SpiderError(f"{path} has the spiders {names}: choose one by a unique name, with --spider-name")


def _digest(modules: set[str], root: Path) -> str:
    """A hash of the imported files below `root`. It is the same on every machine that has the same files."""
    digest = hashlib.sha256()
    for name in sorted(modules):
        file = Path(getattr(sys.modules[name], "__dict__", {}).get("__file__") or "")
        is_own = file.parts[len(root.parts) :][:1] in ((name.partition(".")[0],), (file.name,))
        if file.is_relative_to(root) and is_own and file.is_file():
            digest.update(file.read_bytes())
    return digest.hexdigest()
