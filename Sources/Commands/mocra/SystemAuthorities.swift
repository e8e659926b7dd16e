internal import Glibc
internal import MocraFastPath

/// Points the sinks' client libraries to a CA bundle that the archive's OpenSSL does not know.
enum SystemAuthorities {
    /// Sets `SSL_CERT_FILE`, unless the user has. Call it before any other thread reads the environment.
    static func export() {
        // OpenSSL reads this file and this directory by default.
        guard unsafe access("/etc/ssl/cert.pem", R_OK) != 0, let bundle = LinkedLibraries.systemCABundle,
            !bundle.hasPrefix("/etc/ssl/certs/")
        else { return }
        unsafe setenv("SSL_CERT_FILE", bundle, 0)
    }
}
