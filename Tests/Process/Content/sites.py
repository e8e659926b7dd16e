"""A site of fixed pages, and helpers that the content, file and link tests share."""

import json
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness import ROOT, Lab, Skip, wait_until
from serving import Reply, Request, Server

__all__ = ["Lab", "Reply", "Skip", "wait_until"]

FAST = ("--allow-private", "--delay", "0", "--disk-reserve", "0", "--loops", "2")
Item = dict[str, Any]


def redirect(target: str) -> Reply:
    return Reply(status=302, headers={"Location": target})


def links(*targets: str) -> Reply:
    return Reply("<p>Links: " + "".join(f'<a href="{target}">link</a> ' for target in targets))


def article(topic: str, head: str = "", more: str = "") -> Reply:
    sentence = f"This sentence explains, at some length and with care, one more thing about {topic}. "
    return Reply(
        f"<!doctype html><html lang=en><head><title>{topic}</title>{head}</head><body>"
        '<nav><a href="/">Navigation</a></nav>'
        f"<main><article><h1>About {topic}</h1><p>{sentence * 4}</p><p>{sentence * 3}</p>{more}"
        "</article></main><footer>Imprint</footer>"
    )


class Site(Server):
    """Each of `observers` is called with each request before its response, which it may delay."""

    def __init__(self, lab: Lab, pages: dict[str, Reply], host: str = "127.0.0.1", **options: Any) -> None:
        self.pages = pages
        self.requests: list[tuple[str, str | None]] = []
        self.observers: list[Callable[[Request], object]] = []
        super().__init__(self.respond, host, **options)
        self.url, self.folder = self.base_url, f"{host}_{self.port}"
        lab.callback(self.close)

    def respond(self, request: Request) -> Reply:
        for observe in self.observers:
            observe(request)
        self.requests.append((request.path, request.headers.get("Cookie")))
        return self.pages.get(request.path, Reply("Not found", status=404))

    @property
    def paths(self) -> list[str]:
        return [path for path, _ in self.requests]


def run(lab: Lab, *arguments: Any, code: int = 0, **options: Any) -> subprocess.CompletedProcess[str]:
    command = [lab.binary, *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, cwd=lab.directory, **options)
    assert done.returncode == code, f"{arguments}: exit code {done.returncode}\n{done.stdout}{done.stderr}"
    return done


def start(lab: Lab, *arguments: Any) -> subprocess.Popen[bytes]:
    command = [lab.binary, *map(str, arguments)]
    process = subprocess.Popen(command, cwd=lab.directory, stdout=subprocess.DEVNULL)
    lab.callback(process.wait)
    lab.callback(process.kill)
    return process


def reader(program: str) -> Path:
    """A program of the environment that has the packages of requirements.txt."""
    path = ROOT / ".build/readers/bin" / program
    if not path.exists():
        raise Skip("pywb, webdataset and datasets are not installed: run make test-full PART=sinks")
    return path


def read_items(path: Path) -> list[Item]:
    return [json.loads(line) for line in path.read_bytes().splitlines()]


def crawl(lab: Lab, site: Site, *flags: Any, code: int = 0, **options: Any) -> tuple[dict[str, Item], Item]:
    """The items by their URLs without the site's origin, and the summary."""
    flags = (*FAST, "-o", "items.jsonl", "--json", *flags)
    done = run(lab, "crawl", site.url + "/", *flags, code=code, **options)
    items = read_items(lab.directory / "items.jsonl")
    by_path = {item["url"].removeprefix(site.url): item for item in items}
    assert len(by_path) == len(items), "a URL has two items"
    return by_path, json.loads(done.stdout)


def warnings(summary: Item) -> dict[str, int]:
    return {warning["code"]: warning["count"] for warning in summary["warnings"]}


def unread(summary: Item) -> dict[str, int]:
    """As `warnings`, with the reason in place of the code `document_unread`."""
    return {
        warning["subject" if warning["code"] == "document_unread" else "code"]: warning["count"]
        for warning in summary["warnings"]
    }


def files_in(directory: Path) -> set[str]:
    return {str(path.relative_to(directory)) for path in directory.rglob("*") if not path.is_dir()}
