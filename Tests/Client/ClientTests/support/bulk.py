"""Servers for large transfers, on loopback. Each prints its port.

usage: bulk.py        responds to a POST with as many bytes as it has read
       bulk.py PORT   relays to that port, with a pause before each piece
"""

import contextlib
import http.client
import socket
import sys
import threading
import time


def mirror(peer):
    with peer, peer.makefile("rb") as request:
        request.readline()
        length = int(http.client.parse_headers(request)["Content-Length"])
        sizes = [len(request.read(min(1 << 20, length - at))) for at in range(0, length, 1 << 20)]
        peer.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % sum(sizes))
        for size in sizes:
            peer.sendall(bytes(size))


def pump(source, target):
    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 20):
            time.sleep(0.002)
            target.sendall(data)


def relay(near):
    far = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
    threading.Thread(target=pump, args=(far, near), daemon=True).start()
    pump(near, far)


listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
while True:
    threading.Thread(
        target=relay if sys.argv[1:] else mirror, args=listener.accept()[:1], daemon=True
    ).start()
