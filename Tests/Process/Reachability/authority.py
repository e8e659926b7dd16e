"""Certificates and revocation lists for tests."""

from datetime import UTC, datetime, timedelta
from ipaddress import ip_address, ip_network

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

DAY = timedelta(days=1)


class Certificate:
    """A CA, or a server's certificate for `address`, which is an IP address or a list of host names."""

    def __init__(self, name, issuer=None, address=None, key=None, life=DAY, permits=None):
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        self.name = x509.Name.from_rfc4514_string(f"CN={name}")
        self.end = datetime.now(UTC) + life
        signer = issuer or self
        self.serial = x509.random_serial_number()
        builder = x509.CertificateBuilder(
            signer.name, self.name, self.key.public_key(), self.serial, self.end - 3 * DAY, self.end
        ).add_extension(x509.BasicConstraints(address is None, None), True)
        if address:
            is_ip = isinstance(address, str)
            names = [x509.IPAddress(ip_address(address))] if is_ip else map(x509.DNSName, address)
            builder = builder.add_extension(x509.SubjectAlternativeName(names), False)
        if permits:
            subtrees = [x509.IPAddress(ip_network(permits))]
            builder = builder.add_extension(x509.NameConstraints(subtrees, None), True)
        self.pem = builder.sign(signer.key, hashes.SHA256()).public_bytes(Encoding.PEM)
        self.chain = self.pem + issuer.chain if issuer else b""

    def with_key(self):
        return self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()) + self.chain

    def leaf(self, address="127.0.0.1", **options):
        return Certificate("leaf", self, address, **options)

    def revoke(self, other):
        now = datetime.now(UTC)
        builder = x509.CertificateRevocationListBuilder(self.name, now - DAY, now + DAY)
        entry = x509.RevokedCertificateBuilder(other.serial, now - DAY).build()
        revoked = builder.add_revoked_certificate(entry).sign(self.key, hashes.SHA256())
        return revoked.public_bytes(Encoding.PEM)
