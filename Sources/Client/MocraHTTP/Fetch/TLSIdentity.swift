/// A client certificate and its private key, in memory. Printing it shows neither.
public struct TLSIdentity: Sendable, Equatable, CustomStringConvertible, CustomReflectable {
    package let certificatePEM: String
    package let keyPEM: String

    /// Takes the certificate followed by its chain, and the unencrypted key. Creating a fetcher checks them.
    public init(certificatePEM: String, keyPEM: String) {
        self.certificatePEM = certificatePEM
        self.keyPEM = keyPEM
    }

    public var description: String { "TLSIdentity" }

    /// A mirror without children, which keeps the key out of `dump`.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}
