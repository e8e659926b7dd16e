"""Relays loopback connections to a port, and swallows the bytes of the first one once a file exists.

usage: relay.py PORT FILE

Prints its own port.
"""

import contextlib
import itertools
import os
import socket
import sys
import threading


def pump(source: socket.socket, target: socket.socket, is_first: bool) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            if not (is_first and os.path.exists(sys.argv[2])):
                target.sendall(data)


def main() -> None:
    listener = socket.create_server(("127.0.0.1", 0))
    print(listener.getsockname()[1], flush=True)
    for number in itertools.count():
        near, _ = listener.accept()
        far = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
        for ends in ((near, far), (far, near)):
            threading.Thread(target=pump, args=(*ends, number == 0), daemon=True).start()


main()
