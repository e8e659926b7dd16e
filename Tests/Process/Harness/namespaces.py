"""Private Linux namespaces for nodes. They have no names, and disappear with the test's processes."""

import contextlib
import ctypes
import os
import shutil
import socket
import subprocess
import threading
from collections.abc import Iterable, Iterator
from pathlib import Path

from harness import Lab, Node, Skip

CLONE_NEWNET = 0x40000000


def run(*command: str, input: str | None = None) -> None:
    done = subprocess.run(command, input=input, capture_output=True, text=True)
    assert done.returncode == 0, f"{' '.join(command)}: {done.stderr}"


@contextlib.contextmanager
def entered(descriptor: int) -> Iterator[None]:
    """Moves the calling thread into a network namespace. Its new sockets and processes stay there."""
    setns = ctypes.CDLL(None).setns
    with open("/proc/thread-self/ns/net") as own:
        assert setns(descriptor, CLONE_NEWNET) == 0
        try:
            yield
        finally:
            assert setns(own.fileno(), CLONE_NEWNET) == 0


def copy_stream(source: socket.socket, target: socket.socket) -> None:
    # Tests kill the processes at both ends.
    with contextlib.suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(1 << 16):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


class Namespace:
    """A `net` or `mount` namespace, kept alive by a process that waits on a pipe."""

    def __init__(self, lab: Lab, kind: str) -> None:
        pipe = subprocess.PIPE
        command = ["unshare", f"--{kind}", "sh", "-c", "echo; read -r _"]
        holder = lab.enter_context(subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True))
        if not holder.stdout.readline():
            raise Skip(f"{kind} namespaces are unavailable: {holder.stderr.read().strip()}")
        self.pid = holder.pid
        self.prefix = ["nsenter", f"--{kind}", "--target", str(self.pid)]

    def path(self, path: Path) -> Path:
        """A path of a mount namespace, as seen from outside."""
        return Path(f"/proc/{self.pid}/root{path}")


class Network:
    """Moves this process into a new network namespace, with a bridge to one namespace per node.

    Partitions cut only the links between nodes. Clients and the origin reach every node at all times.
    """

    SUBNET = "10.77.0"
    # The addresses of a `Web`, which nodes reach through the first of the origin's.
    WEB = "10.78"

    def __init__(self, lab: Lab, relayed: str | None = None) -> None:
        """`relayed` is a loopback HOST:PORT of the original namespace, which all nodes can then reach."""
        self.original, self.relayed = os.open("/proc/thread-self/ns/net", os.O_RDONLY), relayed
        lab.callback(os.close, self.original)
        if not shutil.which("nft") or not shutil.which("ip"):
            raise Skip("nftables or iproute2 is not installed: run scripts/bootstrap --full")
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
            raise Skip(f"network namespaces are unavailable: {os.strerror(ctypes.get_errno())}")
        self.lab = lab
        lab.callback(ctypes.CDLL(None).setns, self.original, CLONE_NEWNET)
        self.namespaces: dict[str, Namespace] = {}
        # A bridge without its own MAC address takes the lowest of its ports. Adding a host would then drop
        # packets, and a retransmitted request would make the next one look early.
        commands = ["link set lo up", "link add hub address 02:00:00:00:00:01 type bridge", "link set hub up"]
        # The origin's hosts.
        commands += [f"address add {self.SUBNET}.{host}/24 dev hub" for host in range(101, 111)]
        commands.append(f"route add local {self.WEB}.0.0/16 dev lo")
        run("ip", "-batch", "-", input="\n".join(commands))

    def add_host(self) -> tuple[str, list[str]]:
        """Returns a new host's address, and the command prefix that runs a program there."""
        number, namespace = len(self.namespaces) + 1, Namespace(self.lab, "net")
        address, link = f"{self.SUBNET}.{number}", f"host{number}"
        outside = [f"link add name {link} type veth peer name eth0 netns {namespace.pid}"]
        run("ip", "-batch", "-", input="\n".join([*outside, f"link set {link} master hub up"]))
        inside = ["link set lo up", f"address add {address}/24 dev eth0", "link set eth0 up"]
        inside.append(f"route add {self.WEB}.0.0/16 via {self.SUBNET}.101")
        run(*namespace.prefix, "ip", "-batch", "-", input="\n".join(inside))
        rules = """table ip test {
            set cut { type ipv4_addr; }
            set closed { type inet_service; }
            chain input { type filter hook input priority 0; ip saddr @cut drop; tcp sport @closed drop; }
        }"""
        run(*namespace.prefix, "nft", "-f", "-", input=rules)
        self.namespaces[address] = namespace
        if self.relayed:
            host, _, port = self.relayed.rpartition(":")
            with open(f"/proc/{namespace.pid}/ns/net") as file, entered(file.fileno()):
                listener = socket.create_server((host, int(port)))
            threading.Thread(target=self._relay, args=[listener], daemon=True).start()
        return address, namespace.prefix

    def outside(self) -> contextlib.AbstractContextManager[None]:
        """Enters the namespace that the process had before."""
        return entered(self.original)

    def _relay(self, listener: socket.socket) -> None:
        with self.outside():
            while True:
                client, _ = listener.accept()
                try:
                    server = socket.create_connection(listener.getsockname())
                except OSError:
                    client.close()
                    continue
                for ends in ((client, server), (server, client)):
                    threading.Thread(target=copy_stream, args=ends, daemon=True).start()

    def cut(self, senders: Iterable[Node], receivers: Iterable[Node]) -> None:
        """Drops the packets from `senders` to `receivers`, but not those in the other direction."""
        addresses = ", ".join(node.host for node in senders)
        for node in receivers:
            run(*self.namespaces[node.host].prefix, "nft", f"add element ip test cut {{ {addresses} }}")

    def split(self, side: list[Node], other: list[Node]) -> None:
        self.cut(side, other)
        self.cut(other, side)

    def cut_ports(self, node: Node, ports: Iterable[int]) -> None:
        """Drops what servers send from these ports to one node."""
        elements = ", ".join(map(str, ports))
        run(*self.namespaces[node.host].prefix, "nft", f"add element ip test closed {{ {elements} }}")

    def heal(self) -> None:
        for namespace in self.namespaces.values():
            run(*namespace.prefix, "nft", "flush set ip test cut; flush set ip test closed")
