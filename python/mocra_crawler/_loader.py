"""Finds the spider in a file or a Scrapy project."""

from __future__ import annotations

import hashlib
import importlib
import importlib.machinery
import importlib.util
import os
import sys
from pathlib import Path
from types import ModuleType
from typing import Any

from ._description import module_name
from .errors import SpiderError
from .spider import Spider


def project_of(path: Path) -> Path | None:
    """The folder of the Scrapy project that contains `path`."""
    folders = (path, *path.parents)
    found = next((folder for folder in folders if (folder / "scrapy.cfg").is_file()), None)
    if found or not (module := os.environ.get("SCRAPY_SETTINGS_MODULE")):
        return found
    name = module.replace(".", "/")
    holders = (
        one for one in (*folders, Path.cwd()) if (one / f"{name}.py").is_file() or (one / name).is_dir()
    )
    return next(holders, path if path.is_dir() else path.parent)


def is_scrapy(kind: type) -> bool:
    base = getattr(sys.modules.get("scrapy"), "Spider", None)
    return base is not None and issubclass(kind, base)


def load(path: Path, name: str | None) -> tuple[Any, str, list[str]]:
    """Returns the spider's class, which may be Scrapy's, a digest of its code, and warnings."""
    try:
        return _load(path, name)
    except ModuleNotFoundError as error:
        if error.name in ("scrapy", "twisted", "itemadapter", "itemloaders"):
            raise SpiderError(
                f"{path} needs Scrapy, which {sys.executable} does not have: install mocra-crawler[scrapy]"
            ) from None
        raise


def _load(path: Path, name: str | None) -> tuple[Any, str, list[str]]:
    known, project = set(sys.modules), project_of(path)
    if project and (path.is_dir() or path.name in ("scrapy.cfg", "settings.py")):
        from ._scrapy.project import named_spider

        return named_spider(project, name), "", []
    if path.is_dir() or path.suffix in (".toml", ".yaml", ".yml", ".ipynb"):
        raise SpiderError(f"{path} is neither a Python file nor a Scrapy project")
    if project and b"mocra_crawler" not in path.read_bytes() and importlib.util.find_spec("scrapy"):
        from ._scrapy.project import project_settings

        # As in Scrapy, the settings module runs first. It may prepare what the spider imports.
        project_settings(project)
    module, root = _import(path)
    kind, warnings = _choose(module, path, name), []
    if project and not is_scrapy(kind):
        warnings.append(
            f"{path.name} is no scrapy.Spider, so its project's settings and pipelines are not used"
        )
    return kind, code_digest(set(sys.modules) - known, root), warnings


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


def _choose(module: ModuleType, path: Path, name: str | None) -> type:
    classes: list[Any] = list(dict.fromkeys(one for one in vars(module).values() if isinstance(one, type)))
    own = [kind for kind in classes if kind.__module__ == module.__name__]
    named = [kind for kind in classes if getattr(kind, "name", None)]
    spiders = [kind for kind in named if issubclass(kind, Spider) or is_scrapy(kind)]
    candidates: list[type] = [kind for kind in spiders if (kind.name == name if name else kind in own)]
    # A node's file has the name in mocra's form.
    candidates = candidates or [kind for kind in spiders if module_name(str(kind.name)) == name]
    if len(candidates) == 1:
        return candidates[0]
    if not spiders:
        raise SpiderError(f"{path} has no subclass of mocra_crawler.Spider or scrapy.Spider with a name")
    names = ", ".join(kind.name for kind in spiders)
    if name and not candidates:
        raise SpiderError(f"{path} has no spider named {name!r}; it has {names}")
    raise SpiderError(f"{path} has the spiders {names}: choose one by a unique name, with --spider-name")


def code_digest(modules: set[str], root: Path) -> str:
    """A hash of the imported files below `root`. It is the same on every machine that has the same files."""
    digest = hashlib.sha256()
    for name in sorted(modules):
        file = Path(getattr(sys.modules[name], "__dict__", {}).get("__file__") or "")
        is_own = file.parts[len(root.parts) :][:1] in ((name.partition(".")[0],), (file.name,))
        if file.is_relative_to(root) and is_own and file.is_file():
            digest.update(file.read_bytes())
    return digest.hexdigest()
