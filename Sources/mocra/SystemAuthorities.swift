internal import Glibc

/// Points the sinks' client libraries to Red Hat's CA bundle, which the archive's OpenSSL does not know.
enum SystemAuthorities {
    private static let usual: [String] = ["/etc/ssl/cert.pem", "/etc/ssl/certs/ca-certificates.crt"]
    private static let redHat: [String] = [
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/pki/tls/certs/ca-bundle.crt",
    ]

    /// Sets `SSL_CERT_FILE`, unless the user has. Call it before any other thread reads the environment.
    static func export() {
        guard !usual.contains(where: isReadable), let bundle = redHat.first(where: isReadable) else { return }
        unsafe setenv("SSL_CERT_FILE", bundle, 0)
    }

    private static func isReadable(_ path: String) -> Bool { unsafe access(path, R_OK) == 0 }
}
