"""A chain that has been verified vouches for nothing else."""

import json
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
from datetime import timedelta
from functools import cache
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric import ed25519, rsa
from harness import MOCRA
from Reachability.authority import Certificate


class WarmCache(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = Certificate("root")
        self.issuer = Certificate("issuer", self.root)

    def serve(self, leaf, address, target):
        """A server that redirects to `target`. `leaf` may be a function, which each connection calls."""
        listener = self.enterContext(socket.create_server((address, 0)))
        path = self.folder / f"{address}-{listener.getsockname()[1]}.pem"
        status = f"302 Found\r\nLocation: {target}" if target else "200 OK"

        def respond():
            try:
                with listener.accept()[0] as connection:
                    own = leaf() if callable(leaf) else leaf
                    path.write_bytes(own.with_key())
                    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                    context.load_cert_chain(path)
                    with context.wrap_socket(connection, server_side=True) as secure:
                        secure.recv(4096)
                        secure.sendall(f"HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n".encode())
            except OSError:
                pass  # The client has refused the certificate.

        threading.Thread(target=respond, daemon=True).start()
        return f"https://{address}:{listener.getsockname()[1]}/"

    def check(self, warm, leaf, expected, address="127.0.0.1", crl=None, store=None):
        """One client accepts `warm`, and is then redirected to a server with `leaf`."""
        second = self.serve(leaf, address, None)
        (self.folder / "list").write_text(self.serve(warm, "127.0.0.1", second))
        (self.folder / "root.pem").write_bytes(self.root.pem)
        flags = "crawl --from list --list -o - --no-state --loops 1 --allow-private --robots ignore --delay 0"
        flags += " --set crawler.request_max_retries=0 --set download_config.connect_timeout_ms=20000"
        if store is None:
            flags += " --ca-file root.pem"
        if crl:
            (self.folder / "crl.pem").write_bytes(crl)
            flags += " --set download_config.crl_file=crl.pem"
        done = subprocess.run(
            [MOCRA, *flags.split()], cwd=self.folder, env=store or {}, capture_output=True, timeout=120
        )
        self.assertTrue(done.stdout, done.stderr)
        row = json.loads(done.stdout)
        self.assertEqual(row["url"], second, row)
        self.assertIn(expected, row.get("message") or str(row["status"]))

    def test_valid_chains(self):
        warm = self.issuer.leaf()
        keys = [rsa.generate_private_key(65537, 2048), ed25519.Ed25519PrivateKey.generate()]
        deeper = Certificate("deeper", self.issuer).leaf()
        for leaf in [warm, deeper, *(self.issuer.leaf(key=key) for key in keys)]:
            self.check(warm, leaf, "200")

    def test_wrong_name(self):
        leaf = self.issuer.leaf()
        self.check(leaf, leaf, "mismatch", address="127.0.0.2")

    def test_forged_leaf_of_a_known_issuer(self):
        forger = Certificate("issuer")
        forger.chain = self.issuer.chain
        self.check(self.issuer.leaf(), forger.leaf(), "signature")

    def test_known_leaf_under_a_forged_issuer(self):
        warm, again = self.issuer.leaf(), self.issuer.leaf()
        forged = Certificate("issuer", Certificate("root"), key=self.issuer.key)
        again.key, again.chain = warm.key, warm.pem + forged.chain
        self.check(warm, again, "signature")

    def test_known_leaf_as_an_issuer(self):
        warm = self.issuer.leaf()
        self.check(warm, Certificate("below", warm, "127.0.0.1"), "invalid CA")

    def test_name_constraints_above_a_known_issuer(self):
        issuer = Certificate("lower", Certificate("upper", self.root, permits="127.0.0.1/32"))
        self.check(issuer.leaf(), issuer.leaf("127.0.0.2"), "subtree", address="127.0.0.2")

    def test_revocation(self):
        leaf, lower = self.issuer.leaf(), Certificate("lower", self.issuer)
        self.check(self.issuer.leaf(), leaf, "revoked", crl=self.issuer.revoke(leaf))
        self.check(leaf, lower.leaf(), "revoked", crl=self.issuer.revoke(lower))

    @pytest.mark.variants
    def test_a_known_chain_expires(self):
        life = timedelta(seconds=4)
        for make in (
            cache(lambda: self.issuer.leaf(life=life)),
            cache(lambda: Certificate("lower", Certificate("brief", self.root, life=life)).leaf()),
        ):
            self.check(make, lambda make=make: time.sleep(life.seconds + 0.1) or make(), "expired")

    def test_the_systems_file_and_directory(self):
        other, directory = Certificate("other"), self.folder / "roots"
        directory.mkdir()
        (directory / "other.pem").write_bytes(other.pem)
        subprocess.run(["openssl", "rehash", directory], check=True)
        store = {"SSL_CERT_FILE": "root.pem", "SSL_CERT_DIR": str(directory)}
        self.check(self.issuer.leaf(), other.leaf(), "200", store=store)
        self.check(self.issuer.leaf(), other.leaf(), "issuer")

    def test_each_root_of_the_systems_bundle_is_trusted_and_nothing_else(self):
        namesake = Certificate("root")
        expired = Certificate("root", key=self.root.key, life=timedelta(days=-1))
        other = Certificate("other")
        lone = Certificate("lone", Certificate("absent"))
        bundle = b"".join(each.pem for each in (expired, other, lone, self.root))
        # A bundle with a CRL is loaded whole, and one without on demand.
        for extra in (b"", other.revoke(lone)):
            (self.folder / "bundle.pem").write_bytes(bundle + extra)
            for issuer, expected in ((other, "200"), (lone, "issuer"), (namesake, "certificate")):
                self.check(self.issuer.leaf(), issuer.leaf(), expected, store={"SSL_CERT_FILE": "bundle.pem"})

    def test_a_configuration_without_ciphers_is_named(self):
        path = self.folder / "openssl.cnf"
        path.write_text("openssl_conf = a\n[a]\nproviders = b\n[b]\nnull = c\n[c]\nactivate = 1\n")
        command = [MOCRA, "fetch", "--allow-private", self.serve(self.issuer.leaf(), "127.0.0.1", None)]
        done = subprocess.run(command, env={"OPENSSL_CONF": path}, capture_output=True, text=True, timeout=60)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(f"check {path}", done.stderr)
