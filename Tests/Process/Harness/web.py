"""A web of many hosts that link to each other, with the kernel's arrival time of each request.

Host H is the address NETWORK.(H // 250).(H % 250 + 1). Its page P links to its pages 2P+1 and 2P+2, and to
page P of another host. The first pages of the hosts form a tree as well, so one seed URL reaches everything.
"""

import collections
import contextlib
import itertools
import math
import selectors
import socket
import struct
import threading
from typing import NamedTuple

from harness import Config, Lab, free_port, site_module

SO_TIMESTAMPNS = 35


class Hit(NamedTuple):
    # Unix time.
    time: float
    host: int
    page: int
    client: str


class Web:
    def __init__(self, lab: Lab, hosts: int, pages: int, network: str = "127.1") -> None:
        self.hosts, self.pages, self.port = hosts, pages, free_port()
        self.addresses = [f"{network}.{host // 250}.{host % 250 + 1}" for host in range(hosts)]
        self.log: list[Hit] = []
        # Pages without a heading, which become dead letters.
        self.broken: set[tuple[int, int]] = set()
        # Hosts that respond with 429, and ask for a pause of an hour.
        self.busy: set[int] = set()
        # Requests after this many get no response, so a crawl cannot finish before its kill.
        self.limit = math.inf
        self.selector, self.stopping = selectors.DefaultSelector(), threading.Event()
        for host, address in enumerate(self.addresses):
            listener = socket.create_server((address, self.port))
            listener.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
            self.selector.register(listener, selectors.EVENT_READ, (host, None))
        self.thread = threading.Thread(target=self._serve)
        self.thread.start()
        lab.callback(self._close)

    def url(self, host: int = 0, page: int = 0) -> str:
        return f"http://{self.addresses[host]}:{self.port}/{page}"

    def urls(self) -> list[str]:
        return sorted(self.url(host, page) for host in range(self.hosts) for page in range(self.pages))

    def module(self, name: str = "pages", **keys: object) -> Config:
        return site_module(name, self.url(), options={"hosts": self.addresses}, **keys)

    def early_requests(self, delay_ms: int) -> list[tuple[Hit, Hit]]:
        """Pairs of requests that reached one host less than its delay apart."""
        by_host = collections.defaultdict(list)
        for hit in sorted(self.log):
            by_host[hit.host].append(hit)
        pairs = (pair for hits in by_host.values() for pair in itertools.pairwise(hits))
        return [
            (first, second) for first, second in pairs if second.time - first.time < (delay_ms - 1) / 1000
        ]

    def response(self, host: int, page: int) -> bytes:
        if host in self.busy:
            return b"HTTP/1.1 429 Too Many Requests\r\nRetry-After: 3600\r\nContent-Length: 0\r\n\r\n"
        links = [(host, number) for number in (2 * page + 1, 2 * page + 2) if number < self.pages]
        links.append(((host * 31 + page * 7 + 1) % self.hosts, page))
        if page == 0:
            links += [(number, 0) for number in (2 * host + 1, 2 * host + 2) if number < self.hosts]
        body = "" if (host, page) in self.broken else f"<h1>{host} {page}</h1>"
        body += "".join(f'<a href="{self.url(*link)}">link</a>' for link in links)
        head = f"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: {len(body)}\r\n\r\n"
        return (head + body).encode()

    def _serve(self) -> None:
        while not self.stopping.is_set():
            for key, _ in self.selector.select(0.1):
                host, client = key.data
                if client is None:
                    connection, (client, _) = key.fileobj.accept()
                    self.selector.register(connection, selectors.EVENT_READ, (host, client))
                elif not self._respond(key.fileobj, host, client):
                    self.selector.unregister(key.fileobj).fileobj.close()

    def _respond(self, connection: socket.socket, host: int, client: str) -> bool:
        """Returns whether the connection stays open. A request is small enough to arrive whole."""
        # Tests kill nodes in the middle of a request.
        with contextlib.suppress(OSError):
            request, ancillary, _, _ = connection.recvmsg(4096, 64)
            if request:
                seconds, nanoseconds = struct.unpack("qq", ancillary[0][2])
                page = int(request.split()[1][1:].partition(b"?")[0])
                self.log.append(Hit(seconds + nanoseconds / 1e9, host, page, client))
                if len(self.log) <= self.limit:
                    connection.sendall(self.response(host, page))
                return True
        return False

    def _close(self) -> None:
        self.stopping.set()
        self.thread.join()
        for key in list(self.selector.get_map().values()):
            key.fileobj.close()
        self.selector.close()
