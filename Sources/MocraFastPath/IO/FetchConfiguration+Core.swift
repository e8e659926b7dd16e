internal import CMocraIO

extension TLSVersion {
    /// The protocol version number on the wire.
    var number: UInt16 { self == .v12 ? 0x0303 : 0x0304 }
}

extension FetchConfiguration {
    /// A description of the first invalid setting, or nil.
    var fault: String? { valueFault ?? dnsFault }

    /// A description of an invalid `dnsServers` or `resolve` entry, or nil. The C parsers are run here so
    /// that the error can name the setting.
    package var dnsFault: String? {
        var reason = [CChar](repeating: 0, count: Int(MOCRA_REASON_BYTES))
        var servers = mocra_dns_servers()
        if unsafe mocra_dns_servers_parse(dnsServersText, &servers, &reason) != MOCRA_OK {
            return "dnsServers: \(text(of: reason))"
        }
        var given: OpaquePointer?
        if unsafe mocra_hosts_parse_given(resolveText, &given, &reason) != MOCRA_OK {
            return "resolve: \(text(of: reason))"
        }
        unsafe mocra_hosts_destroy(given)
        return nil
    }

    var dnsServersText: String { dnsServers.joined(separator: "\n") }
    var resolveText: String { resolve.joined(separator: "\n") }
}

private func text(of reason: [CChar]) -> String {
    String(decoding: reason.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
}
