internal import CMocraIO

extension LinkedLibraries {
    static var dnsVersion: String { unsafe String(cString: mocra_dns_library_version()) }
    static var http2Version: String { unsafe String(cString: mocra_http2_library_version()) }

    /// The path of the distribution's CA bundle, for the libraries that do not find it themselves.
    package static var systemCABundle: String? {
        unsafe mocra_tls_system_bundle().map { unsafe String(cString: $0) }
    }
}
