"""What the tests of the scrape API share."""

import http.client
import json
import ssl
import subprocess
from typing import Any

from Content.sites import Reply, Site, article, links, redirect
from harness import KEY, Config, Lab, Node, Skip, merged, wait_until

__all__ = [
    "KEY",
    "Lab",
    "Node",
    "Reply",
    "Site",
    "Skip",
    "article",
    "links",
    "redirect",
    "wait_until",
]

ENABLED: Config = {"api": {"scrape": True}, "politeness": {"robots": "obey"}, "node": {"io_threads": 2}}
FAST = ["--allow-private", "--set=politeness.delay_ms=0", "--set=store.disk_reserve=0"]


def start_node(lab: Lab, config: Config | None = None) -> Node:
    return lab.node(f"n{len(lab.nodes) + 1}", merged(ENABLED, config)).start()


def scrape(node: Node, url: str, **options: Any) -> Config:
    response = node.request("POST", "/v2/scrape", {"url": url, **options}, timeout=300)
    assert response.status == 200, response.body
    return response.body["data"]


def refusal(node: Node, path: str, body: Any, status: int, cause: str) -> Config:
    response = node.request("POST", path, body, timeout=300)
    assert (response.status, response.body["success"]) == (status, False), (body, response)
    assert cause in response.body["error"], (body, response.body)
    return response.body


def finished(node: Node, path: str, query: str = "") -> Config:
    """The job's last status, with the documents of all its pages."""
    wait_until(f"the end of {path}", lambda: node.get(path + "?limit=1")["status"] != "scraping", 300)
    job = page = node.get(path + query)
    while "next" in page:
        assert page["next"].startswith(node.api), page["next"]
        page = node.get(page["next"].removeprefix(node.api))
        job["data"] += page["data"]
    return job


def paths(site: Site, documents: list[Config]) -> list[str]:
    return sorted(document["metadata"]["url"].removeprefix(site.url) for document in documents)


def chain(count: int) -> dict[str, Reply]:
    """Pages /0 to /count-1, each of which links to the next."""
    return {f"/{n}": links(f"/{min(n + 1, count - 1)}") for n in range(count)}


def record_headers(site: Site) -> dict[str, set[str]]:
    """The header names of all later requests, by path."""
    names: dict[str, set[str]] = {}
    site.observers.append(lambda request: names.setdefault(request.path, set()).update(request.headers))
    return names


def untrusted(lab: Lab) -> str:
    """The URL of a site whose certificate is from an unknown authority."""
    lab.mocra("cluster", "certs", "--dir", lab.directory / "tls", "--cluster", "test", "site")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(lab.directory / "tls/site.pem", lab.directory / "tls/site.key")
    return Site(lab, {"/": links()}, tls=context).url


class Served:
    """A `mocra serve` process."""

    def __init__(self, lab: Lab, *flags: str) -> None:
        command = [lab.binary, "serve", *flags]
        with open(lab.directory / "serve.log", "ab") as log:
            self.process = subprocess.Popen(
                command, cwd=lab.directory, stdout=subprocess.PIPE, stderr=log, text=True
            )
        lab.enter_context(self.process)
        lab.callback(self.process.kill)
        assert self.process.stdout
        self.url = self.process.stdout.readline().removeprefix("API URL: ").strip()
        self.key = self.process.stdout.readline().removeprefix("API key: ").strip()
        assert self.url.startswith("http://127.0.0.1:"), (lab.directory / "serve.log").read_text()

    def post(self, path: str, body: bytes | Config, key: str = "") -> tuple[int, Config]:
        connection = http.client.HTTPConnection(self.url.removeprefix("http://"), timeout=60)
        headers = {"Authorization": f"Bearer {key or self.key}", "Content-Type": "application/json"}
        try:
            connection.request("POST", path, body if isinstance(body, bytes) else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, json.loads(response.read())
        finally:
            connection.close()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
