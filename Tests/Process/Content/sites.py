"""A scripted web server, and helpers that the content, file and link tests share."""

import json
import subprocess
import sys
import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from harness import Lab, Skip, wait_until

__all__ = ["Lab", "Skip", "wait_until"]

FAST = ("--allow-private", "--delay", "0", "--disk-reserve", "0", "--loops", "2")
Item = dict[str, Any]


@dataclass
class Reply:
    """A function as the body yields its pieces. Only `length` then sets Content-Length."""

    body: bytes | str | Callable[[], Iterable[bytes]] = b""
    type: str = "text/html; charset=utf-8"
    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)
    length: int | None = None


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


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Site"

    def do_GET(self) -> None:
        self.server.requests.append((self.path, self.headers.get("Cookie")))
        reply = self.server.pages.get(self.path, Reply("Not found", status=404))
        body = reply.body.encode() if isinstance(reply.body, str) else reply.body
        length = len(body) if isinstance(body, bytes) and reply.length is None else reply.length
        self.send_response(reply.status)
        for name, value in {"Content-Type": reply.type, **reply.headers}.items():
            self.send_header(name, value)
        if length is not None:
            self.send_header("Content-Length", str(length))
        self.end_headers()
        sent = 0
        for piece in [body] if isinstance(body, bytes) else body():
            self.wfile.write(piece)
            sent += len(piece)
        self.close_connection = sent != length

    def log_message(self, format: str, *arguments: Any) -> None:
        pass


class Site(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, lab: Lab, pages: dict[str, Reply], host: str = "127.0.0.1") -> None:
        super().__init__((host, 0), Handler)
        self.pages = pages
        self.requests: list[tuple[str, str | None]] = []
        self.url = f"http://{host}:{self.server_port}"
        self.folder = f"{host}_{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        lab.callback(self.server_close)
        lab.callback(self.shutdown)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Clients are killed on purpose."""
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)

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


def files_in(directory: Path) -> set[str]:
    return {str(path.relative_to(directory)) for path in directory.rglob("*") if not path.is_dir()}
