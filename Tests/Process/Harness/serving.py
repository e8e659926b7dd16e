"""The HTTP server behind the suites' sites and webhooks. A function scripts its responses."""

import contextlib
import math
import socket
import ssl
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import Any, NamedTuple


class Request(NamedTuple):
    method: str
    # Includes the query.
    path: str
    # The server's own URL, followed by `path`.
    url: str
    headers: Message
    body: bytes
    # time.monotonic() at arrival.
    at: float
    # The source address.
    client: str

    @property
    def host(self) -> str:
        """The Host header, without its port."""
        return self.headers["Host"].partition(":")[0]


@dataclass
class Reply:
    """A function as the body yields its pieces. Only `length` then sets Content-Length."""

    body: bytes | str | Callable[[], Iterable[bytes]] = b""
    type: str | None = "text/html; charset=utf-8"
    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)
    length: int | None = None


Script = Callable[[Request], Reply | None]


class Handler(BaseHTTPRequestHandler):
    disable_nagle_algorithm = True
    server: "Server"

    def setup(self) -> None:
        super().setup()
        self.protocol_version = "HTTP/1.1" if self.server.keep_alive else "HTTP/1.0"

    def do_GET(self) -> None:
        at, size = time.monotonic(), int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(size)
        url = self.server.base_url + self.path
        request = Request(self.command, self.path, url, self.headers, body, at, self.client_address[0])
        # A client that was killed may have sent only a part of its body.
        if len(body) < size or not (reply := self.server.script(request)) or not self.send(reply):
            self.close_connection = True

    do_POST = do_PUT = do_OPTIONS = do_GET

    def send(self, reply: Reply) -> bool:
        """Returns whether the body matched its Content-Length."""
        body = reply.body.encode() if isinstance(reply.body, str) else reply.body
        length = len(body) if isinstance(body, bytes) and reply.length is None else reply.length
        if "Date" in reply.headers:
            self.send_response_only(reply.status)
        else:
            self.send_response(reply.status)
        for name, value in {"Content-Type": reply.type, "Content-Length": length, **reply.headers}.items():
            if value is not None:
                self.send_header(name, str(value))
        self.end_headers()
        sent = 0
        for piece in [body] if isinstance(body, bytes) else body():
            self.wfile.write(piece)
            sent += len(piece)
        return sent == length

    def log_message(self, *_: Any) -> None:
        pass


class Server(ThreadingTCPServer):
    """Calls `script` for each request, on its connection's thread. None closes the connection."""

    allow_reuse_address = daemon_threads = True
    request_queue_size = 2048

    def __init__(
        self,
        script: Script,
        host: str = "127.0.0.1",
        port: int = 0,
        *,
        tls: ssl.SSLContext | None = None,
        keep_alive: bool = True,
    ) -> None:
        super().__init__((host, port), Handler)
        self.script, self.tls, self.keep_alive = script, tls, keep_alive
        self.port = self.server_address[1]
        self.base_url = f"{'https' if tls else 'http'}://{host}:{self.port}"
        self.is_closed = False
        self.thread = threading.Thread(target=self.accept_all, daemon=True)
        self.thread.start()

    def accept_all(self) -> None:
        """Unlike `serve_forever`, it does not poll. Some tests have 250 servers."""
        while not self.is_closed:
            with contextlib.suppress(OSError):
                connection, client = self.get_request()
                if self.verify_request(connection, client):
                    self.process_request(connection, client)

    def finish_request(self, connection: Any, client: Any) -> None:
        if not self.tls:
            return super().finish_request(connection, client)
        with self.tls.wrap_socket(connection, server_side=True) as secure:
            super().finish_request(secure, client)

    def handle_error(self, *arguments: Any) -> None:
        """Tests kill clients, and make them refuse certificates."""
        if not isinstance(sys.exception(), OSError):
            super().handle_error(*arguments)

    def close(self) -> None:
        """Frees the port. Open connections are still served."""
        if not self.is_closed:
            self.is_closed = True
            self.socket.shutdown(socket.SHUT_RDWR)
            self.thread.join()
            self.server_close()


class Gate:
    """Holds a crawl at a chosen request, so that a kill cannot come late. Scripts call `enter`."""

    def __init__(self) -> None:
        self.remaining, self.changed = math.inf, threading.Condition()

    def enter(self, *_: Any) -> None:
        with self.changed:
            self.remaining -= 1
            if self.remaining <= 0:
                self.changed.notify_all()
                self.changed.wait_for(lambda: self.remaining > 0)

    @contextlib.contextmanager
    def after(self, count: int) -> Iterator[None]:
        """Holds the `count`th request from now, and all later ones, until the block ends."""
        self.remaining = count
        try:
            yield
        finally:
            with self.changed:
                self.remaining = math.inf
                self.changed.notify_all()

    def wait(self) -> None:
        with self.changed:
            assert self.changed.wait_for(lambda: self.remaining <= 0, 300), "the crawl did not reach the gate"
