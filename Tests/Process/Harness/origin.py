"""A web server for crawls, with up to 250 hosts and a request log.

`/SITE/PAGES/N` is page N of a site with PAGES pages, in which page N links to pages 2N+1 and 2N+2. Any site
name works, so a test can give each run pages of its own.
"""

import functools
import threading
import time
from typing import NamedTuple

import serving


class Request(NamedTuple):
    # time.monotonic() at arrival.
    time: float
    url: str
    site: str
    # The source address.
    client: str


class Origin:
    """Host H listens on the address NETWORK.H from the first time that a URL names it."""

    def __init__(self, port: int, network: str) -> None:
        self.port, self.network = port, network
        self.log: list[Request] = []
        # Seconds before each response.
        self.delay = 0.0
        # URLs whose page has no heading, which makes them dead letters.
        self.broken: set[str] = set()
        # The addresses that respond with 500, and those that have.
        self.failing: set[str] = set()
        self.failed: set[str] = set()
        self.gates: dict[str, threading.Event] = {}
        self.servers: dict[int, serving.Server] = {}
        self.lock = threading.Lock()

    def url(self, host: int, site: str = "site", pages: int = 1, page: int = 0) -> str:
        with self.lock:
            if host not in self.servers:
                address = f"{self.network}.{host}"
                script = functools.partial(self.respond, address)
                self.servers[host] = serving.Server(script, address, self.port)
        return f"http://{self.network}.{host}:{self.port}/{site}/{pages}/{page}"

    def respond(self, address: str, request: serving.Request) -> serving.Reply:
        parts = request.path.split("/")
        status, body = 404, ""
        if len(parts) == 4 and parts[2].isdigit() and parts[3].isdigit():
            site, pages, page = parts[1], int(parts[2]), int(parts[3])
            url = f"http://{request.headers['Host']}{request.path}"
            self.log.append(Request(time.monotonic(), url, site, request.client))
            if page > 0 and (gate := self.gates.get(site)):
                gate.wait()
            time.sleep(self.delay)
            links = "".join(f'<a href="{n}">{n}</a>' for n in (2 * page + 1, 2 * page + 2) if n < pages)
            status, body = 200, ("" if url in self.broken else f"<h1>{site} {page}</h1>") + links
        if address in self.failing:
            self.failed.add(address)
            status, body = 500, ""
        return serving.Reply(body, "text/html", status)

    def urls(self, host: int, site: str = "site", pages: int = 1) -> list[str]:
        """Every page that a crawl from `url` reaches."""
        return [self.url(host, site, pages, page) for page in range(pages)]

    def requests(self, site: str) -> list[Request]:
        return [request for request in self.log if request.site == site]

    def hold(self, site: str) -> None:
        """Withholds all responses of a site except its first page, until `release`."""
        self.gates[site] = threading.Event()

    def release(self, site: str) -> None:
        self.gates.pop(site).set()

    def close(self) -> None:
        for site in list(self.gates):
            self.release(site)
        for server in self.servers.values():
            server.close()
