import COpenSSL
import CZlib
import CZstd

/// The versions of the fast path's C libraries, for bug reports.
package enum LinkedLibraries {
    /// Name and version, as the loaded library says it.
    package static var all: [(name: String, version: String)] {
        func text(_ pointer: UnsafePointer<CChar>?) -> String {
            unsafe pointer.map { unsafe String(cString: $0) } ?? "unknown"
        }
        return unsafe [
            ("OpenSSL", text(OpenSSL_version(OPENSSL_VERSION_STRING))), ("zlib", text(zlibVersion())),
            ("zstd", text(ZSTD_versionString())), ("c-ares", dnsVersion), ("nghttp2", http2Version),
        ]
    }
}
