"""An HTTP/2 server that gives each request to the next function of a script, without reading its fields."""

import contextlib
import socketserver
import ssl
import threading
from functools import cached_property

HEADERS, RST_STREAM, SETTINGS, GOAWAY = 1, 3, 4, 7
ACK, END_STREAM, END_HEADERS = 1, 1, 4
PROTOCOL_ERROR, CANCEL = 1, 8
PREFACE_BYTES, FRAME_HEAD_BYTES = 24, 9


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


class Request:
    def __init__(self, connection, stream):
        self.connection, self.stream = connection, stream

    def respond(self, status, **fields):
        # HPACK literals without indexing, each shorter than 127 bytes.
        block = b"".join(
            b"\0" + bytes([len(name)]) + name.encode() + bytes([len(value)]) + value.encode()
            for name, value in {":status": str(status), **fields}.items()
        )
        self.connection.sendall(frame(HEADERS, END_STREAM | END_HEADERS, self.stream, block))

    def redirect(self, host, path="/"):
        self.respond(302, location=f"https://{host}:{self.connection.getsockname()[1]}{path}")

    def reset(self, error):
        self.connection.sendall(frame(RST_STREAM, 0, self.stream, error.to_bytes(4)))

    def go_away(self):
        self.connection.sendall(frame(GOAWAY, 0, 0, self.stream.to_bytes(4) + bytes(4)))


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError), self.server.context.wrap_socket(self.request, True) as connection:
            if connection.selected_alpn_protocol() == "h2":
                self.serve(connection)

    def serve(self, connection):
        reader = connection.makefile("rb")
        reader.read(PREFACE_BYTES)
        connection.sendall(frame(SETTINGS, 0, 0) + frame(SETTINGS, ACK, 0))
        while len(head := reader.read(FRAME_HEAD_BYTES)) == FRAME_HEAD_BYTES:
            reader.read(int.from_bytes(head[:3]))
            if head[3] == HEADERS:
                self.server.requests.append(connection.opened_for)
                next(self.server.script)(Request(connection, int.from_bytes(head[5:])))


class ScriptedServer(socketserver.ThreadingTCPServer):
    """`requests` has, for each request, the name that its connection was opened for."""

    daemon_threads = True

    def __init__(self, lab, make_leaf, script, asks_for_certificate):
        super().__init__(("127.0.0.1", 0), Handler)
        self.port, self.script, self.requests = self.server_address[1], iter(script), []
        self.path, self.make_leaf = lab.directory / "leaf.pem", make_leaf
        self.asks_for_certificate = asks_for_certificate
        threading.Thread(target=self.serve_forever, daemon=True).start()
        lab.callback(self.shutdown)

    @cached_property
    def context(self):
        """Made for the first connection, so that a short-lived certificate is still valid then."""
        self.path.write_bytes(self.make_leaf().with_key())
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.path)
        context.set_alpn_protocols(["h2"])
        context.sni_callback = lambda connection, name, _: setattr(connection, "opened_for", name)
        if self.asks_for_certificate:
            context.verify_mode = ssl.CERT_OPTIONAL
        return context
