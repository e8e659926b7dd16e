"""An HTTP/2 server that gives each request to the next function of a script, without reading its fields."""

import contextlib
import socketserver
import ssl
import threading

HEADERS, SETTINGS, PING = 1, 4, 6
ACK, END_STREAM, END_HEADERS = 1, 1, 4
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

    def lose_connection(self):
        """Nothing more comes back on it, as behind a load balancer that has forgotten it."""
        while self.connection.recv(4096):
            pass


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
            payload = reader.read(int.from_bytes(head[:3]))
            if head[3] == PING:
                connection.sendall(frame(PING, ACK, 0, payload))
            if head[3] == HEADERS:
                self.server.requests.append((connection.opened_for, self.client_address[1]))
                next(self.server.script)(Request(connection, int.from_bytes(head[5:])))


class ScriptedServer(socketserver.ThreadingTCPServer):
    """`requests` has, for each request, the name that its connection was opened for and the client's port."""

    daemon_threads = True

    def __init__(self, lab, leaf, script):
        super().__init__(("127.0.0.1", 0), Handler)
        self.port, self.script, self.requests = self.server_address[1], iter(script), []
        (lab.directory / "leaf.pem").write_bytes(leaf.with_key())
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(lab.directory / "leaf.pem")
        self.context.set_alpn_protocols(["h2"])
        self.context.sni_callback = lambda connection, name, _: setattr(connection, "opened_for", name)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        lab.callback(self.shutdown)
