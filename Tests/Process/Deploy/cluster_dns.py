"""The cluster's DNS, so that mocra resolves the chart's names through a pod's search domains."""

import contextlib
import socket
import threading

from Deploy.control_plane import GATEWAY


def resolver_configuration(namespace: str) -> str:
    domains = f"{namespace}.svc.cluster.local svc.cluster.local cluster.local"
    return f"nameserver {GATEWAY}\nsearch {domains}\noptions ndots:5\n"


class ClusterDNS:
    def __init__(self) -> None:
        self.addresses = {"kubernetes.default.svc.cluster.local": GATEWAY}
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((GATEWAY, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        while True:
            query, client = self.socket.recvfrom(2048)
            # The client's pod may be gone.
            with contextlib.suppress(OSError):
                self.socket.sendto(self.respond(query), client)

    def respond(self, query: bytes) -> bytes:
        labels, at = [], 12
        while length := query[at]:
            labels.append(query[at + 1 : at + 1 + length].decode().lower())
            at += 1 + length
        address = self.addresses.get(".".join(labels))
        has_answer = address is not None and query[at + 1 : at + 3] == b"\0\1"
        code = 0 if address else 3
        response = (
            query[:2] + bytes([0x85, 0x80 | code, 0, 1, 0, has_answer, 0, 0, 0, 0]) + query[12 : at + 5]
        )
        if has_answer:
            # An A record for the question's name, with a TTL of one second.
            response += bytes([0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4]) + socket.inet_aton(address)
        return response
