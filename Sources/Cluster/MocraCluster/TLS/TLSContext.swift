import COpenSSL
import Glibc

/// A certificate, its key and the CAs that verify peers, for the connections of a `TLSHandler`.
///
/// Guard of `@unchecked Sendable`: the context is immutable after `init`, and OpenSSL lets threads share it.
@safe package final class TLSContext: @unchecked Sendable {
    package enum Version: Sendable {
        case tls12, tls13
    }

    /// Which input is unusable, with OpenSSL's reason.
    package enum Failure: Error, Sendable {
        case certificate(String)
        case key(String)
        case mismatch
        case authorities(String)
    }

    /// The CAs that a peer's certificate must chain to. Its names are not checked.
    package struct Trust: Sendable {
        /// A PEM file, or a directory prepared with `openssl rehash`.
        var path: String
        /// Whether a client without a certificate is refused.
        var requiresCertificate: Bool

        package init(path: String, requiresCertificate: Bool) {
            self.path = path
            self.requiresCertificate = requiresCertificate
        }
    }

    let handle: OpaquePointer

    /// - Parameters:
    ///   - chain: PEM certificates, starting with this side's own.
    ///   - key: An unencrypted PEM private key.
    ///   - trust: Nil accepts any peer, so only a server may pass it.
    package init(chain: String, key: String, trust: Trust?, minimumVersion: Version) throws(Failure) {
        ERR_clear_error()
        guard let handle = unsafe SSL_CTX_new(TLS_method()) else { throw .certificate(TLSError.takeReason()) }
        unsafe self.handle = handle
        unsafe mocra_ssl_context_restrict(handle, minimumVersion == .tls13 ? TLS1_3_VERSION : TLS1_2_VERSION)
        selectHTTP1()
        try load(chain: chain)
        try load(key: key)
        guard let trust else { return }
        var status = stat()
        let isDirectory = unsafe stat(trust.path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
        let result =
            isDirectory
            ? unsafe SSL_CTX_load_verify_dir(handle, trust.path)
            : unsafe SSL_CTX_load_verify_file(handle, trust.path)
        guard result == 1 else { throw .authorities(TLSError.takeReason()) }
        let mode = SSL_VERIFY_PEER | (trust.requiresCertificate ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0)
        unsafe SSL_CTX_set_verify(handle, mode, nil)
    }

    deinit { unsafe SSL_CTX_free(handle) }

    /// Negative once this side's certificate has expired.
    var secondsUntilExpiry: Int {
        var (days, seconds): (Int32, Int32) = (0, 0)
        let end = unsafe X509_get0_notAfter(SSL_CTX_get0_certificate(handle))
        return unsafe ASN1_TIME_diff(&days, &seconds, nil, end) == 1 ? Int(days) * 86_400 + Int(seconds) : -1
    }

    /// Whether this side's certificate has the DNS name.
    func isNamed(_ name: String) -> Bool {
        unsafe Self.certificate(SSL_CTX_get0_certificate(handle), names: name)
    }

    /// Whether a certificate has exactly this DNS name. `X509_check_host` would also let `.example` match
    /// every name below it.
    static func certificate(_ certificate: OpaquePointer?, names name: String) -> Bool {
        guard let certificate = unsafe certificate else { return false }
        return unsafe mocra_x509_has_dns_name(certificate, name, name.utf8.count)
    }

    /// Confirms HTTP/1.1 to a client that offers it by ALPN. Raft's clients offer nothing.
    private func selectHTTP1() {
        unsafe SSL_CTX_set_alpn_select_cb(
            handle,
            { _, selected, length, offered, offeredLength, _ in
                let own: StaticString = "\u{8}http/1.1"
                var match: UnsafeMutablePointer<UInt8>?
                let result = unsafe SSL_select_next_proto(
                    &match, length, own.utf8Start, UInt32(own.utf8CodeUnitCount), offered, offeredLength)
                unsafe selected?.pointee = UnsafePointer(match)
                return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK
            }, nil)
    }

    private func load(chain: String) throws(Failure) {
        let input = unsafe Self.input(chain)
        defer { unsafe BIO_free(input) }
        var count = 0
        while let certificate = unsafe PEM_read_bio_X509(input, nil, Self.refusePassphrase, nil) {
            defer { unsafe X509_free(certificate) }
            let result =
                count == 0
                ? unsafe Int(SSL_CTX_use_certificate(handle, certificate))
                : unsafe SSL_CTX_ctrl(handle, SSL_CTRL_CHAIN_CERT, 1, UnsafeMutableRawPointer(certificate))
            guard result == 1 else { throw .certificate(TLSError.takeReason()) }
            count += 1
        }
        // The end of the text is reported as a missing start line.
        guard count > 0, ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE else {
            throw .certificate(TLSError.takeReason())
        }
        ERR_clear_error()
    }

    private func load(key text: String) throws(Failure) {
        let input = unsafe Self.input(text)
        defer { unsafe BIO_free(input) }
        guard let key = unsafe PEM_read_bio_PrivateKey(input, nil, Self.refusePassphrase, nil) else {
            throw .key(TLSError.takeReason())
        }
        defer { unsafe EVP_PKEY_free(key) }
        guard unsafe X509_check_private_key(SSL_CTX_get0_certificate(handle), key) == 1 else {
            ERR_clear_error()
            throw .mismatch
        }
        guard unsafe SSL_CTX_use_PrivateKey(handle, key) == 1 else { throw .key(TLSError.takeReason()) }
    }

    /// Without a callback, OpenSSL would prompt on the terminal.
    private static var refusePassphrase:
        @convention(c) (UnsafeMutablePointer<CChar>?, Int32, Int32, UnsafeMutableRawPointer?) -> Int32
    { { _, _, _, _ in -1 } }

    private static func input(_ text: String) -> OpaquePointer? {
        let input = unsafe BIO_new(BIO_s_mem())
        _ = unsafe BIO_write(input, text, Int32(clamping: text.utf8.count))
        return unsafe input
    }
}

/// A TLS connection has failed.
struct TLSError: Error, Sendable, Equatable, CustomStringConvertible {
    /// Port scans and TCP health checks end this way.
    static let closedDuringHandshake = TLSError(description: "the peer closed the connection")

    let description: String

    /// Returns the first cause in this thread's OpenSSL error queue, and empties the queue.
    static func takeReason() -> String {
        defer { ERR_clear_error() }
        let code = ERR_peek_error()
        if let reason = unsafe ERR_reason_error_string(code) { return unsafe String(cString: reason) }
        return code == 0 ? "unknown error" : unsafe String(cString: strerror(ERR_GET_REASON(code)))
    }
}
