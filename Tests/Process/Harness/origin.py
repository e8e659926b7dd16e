"""A web server for crawls, with up to 250 hosts and a request log.

`/SITE/PAGES/N` is page N of a site with PAGES pages, in which page N links to pages 2N+1 and 2N+2. Any site
name works, so a test can give each run pages of its own.
"""

import contextlib
import http.server
import socket
import threading
import time
from typing import Any, NamedTuple


class Request(NamedTuple):
    # time.monotonic() at arrival.
    time: float
    url: str
    site: str
    # The source address.
    client: str


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Any

    def handle(self) -> None:
        # Tests kill nodes in the middle of a request.
        with contextlib.suppress(OSError):
            super().handle()

    def do_GET(self) -> None:
        origin: Origin = self.server.origin
        parts = self.path.split("/")
        status, body = 404, ""
        if len(parts) == 4 and parts[2].isdigit() and parts[3].isdigit():
            site, pages, page = parts[1], int(parts[2]), int(parts[3])
            url = f"http://{self.headers['Host']}{self.path}"
            origin.log.append(Request(time.monotonic(), url, site, self.client_address[0]))
            if page > 0 and (gate := origin.gates.get(site)):
                gate.wait()
            time.sleep(origin.delay)
            links = "".join(f'<a href="{n}">{n}</a>' for n in (2 * page + 1, 2 * page + 2) if n < pages)
            status, body = 200, ("" if url in origin.broken else f"<h1>{site} {page}</h1>") + links
        if (address := self.server.server_address[0]) in origin.failing:
            origin.failed.add(address)
            status, body = 500, ""
        self.send_response(status)
        self.send_header("Content-Type", "text/html")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_: Any) -> None:
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 256

    def server_bind(self) -> None:
        # The inherited method also looks the address up in the DNS.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)

    def serve(self) -> None:
        """Accepts connections, without polling, until the socket is shut down."""
        with self, contextlib.suppress(OSError):
            while True:
                self.process_request(*self.get_request())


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
        self.servers: dict[int, Server] = {}
        self.lock = threading.Lock()

    def url(self, host: int, site: str = "site", pages: int = 1, page: int = 0) -> str:
        with self.lock:
            if host not in self.servers:
                server: Any = Server((f"{self.network}.{host}", self.port), Handler)
                server.origin = self
                self.servers[host] = server
                threading.Thread(target=server.serve, daemon=True).start()
        return f"http://{self.network}.{host}:{self.port}/{site}/{pages}/{page}"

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
            server.socket.shutdown(socket.SHUT_RDWR)
