"""Serves a folder in a network namespace of its own, and defines the jobs that crawl it."""

import contextlib
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import clients
import origin

SEED = "http://127.0.0.1:8080/index.html"
JAVA = Path("/usr/share/doc/default-jdk-doc/api")
SQLITE = Path("/usr/share/doc/sqlite3")
ROWS = "rows.jsonl"
NGINX_CONFIGURATION = """
daemon off;
master_process off;
user root root;
error_log stderr crit;
pid nginx.pid;
events {{}}
http {{
    default_type application/octet-stream;
    types {{ text/html html; text/css css; text/javascript js; image/svg+xml svg; }}
    log_format requests '$status $uri';
    access_log requests requests buffer=64k;
    keepalive_requests 1000000000;
    {temporary_paths}
    server {{ listen 127.0.0.1:8080; root "{root}"; }}
}}
"""


class Job(NamedTuple):
    title: str
    flags: list[str]


CSS = ["--select=heading=css:h1::text", "--select=code=css:div pre::text"]
JOBS = {
    "titles": Job("Titles", []),
    "css": Job("Two CSS selectors", CSS),
    "fields": Job("Two CSS selectors and an XPath", [*CSS, "--select=second=xpath://h2/text()"]),
    "markdown": Job("Markdown", ["--content=markdown"]),
    "warc": Job("WARC", ["--output=pages.warc.gz"]),
}


class Site(NamedTuple):
    # An empty directory, in which `prefix` runs a command beside the server.
    work: Path
    prefix: list[str]
    # The HTML pages that were sent, once the server has stopped.
    pages: set[str]


def crawl_command(mocra: Path, flags: list[str]) -> list[str]:
    return [str(mocra), "crawl", SEED, "--allow-private", "--delay=0", "--concurrency=8", "-o", ROWS, *flags]


@contextlib.contextmanager
def served(root: Path, core: int = 0) -> Iterator[Site]:
    """Runs nginx where there is only loopback, since real pages link to other hosts."""
    clients.require(["nginx", "ip", "unshare"])
    if not (root / "index.html").is_file():
        raise origin.Failure(f"{root}/index.html is missing (scripts/bootstrap --bench installs the manuals)")
    with tempfile.TemporaryDirectory(prefix="mocra-site-") as name:
        folder = Path(name)
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        paths = " ".join(f"{kind}_temp_path {kind};" for kind in kinds)
        text = NGINX_CONFIGURATION.format(root=root.resolve(), temporary_paths=paths)
        origin.write(folder / "nginx.conf", text)
        (folder / "work").mkdir()
        script = f"ip link set lo up && exec taskset -c {core} nginx -p . -c nginx.conf"
        is_root = os.geteuid() == 0
        command = ["unshare", "--net", *([] if is_root else ["--map-root-user"]), "sh", "-c", script]
        with subprocess.Popen(command, cwd=folder) as server:
            try:
                wait_for_file(folder / "nginx.pid", server)
                user = [] if is_root else ["--user", "--preserve-credentials"]
                # A proxy or a setting of mocra in the environment would change the crawl.
                clean = ["env", "-i", "-C", str(folder / "work"), f"PATH={os.environ['PATH']}"]
                site = Site(
                    folder / "work", ["nsenter", f"--target={server.pid}", "--net", *user, *clean], set()
                )
                yield site
            finally:
                server.terminate()
        lines = (folder / "requests").read_text(encoding="utf-8").splitlines()
        site.pages.update(line[4:] for line in lines if line.startswith("200 ") and line.endswith(".html"))


def wait_for_file(path: Path, server: subprocess.Popen[bytes]) -> None:
    """nginx writes its process id once it listens. Its port cannot be reached from here."""
    deadline = time.monotonic() + origin.WAIT_S
    while not path.exists():
        if server.poll() is not None or time.monotonic() > deadline:
            raise origin.Failure("nginx did not start: it needs root or user namespaces")
        time.sleep(0.02)
