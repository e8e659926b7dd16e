internal import CMocraIO

extension LinkedLibraries {
    static var dnsVersion: String { unsafe String(cString: mocra_dns_library_version()) }
}
